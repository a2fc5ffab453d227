// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @notice An integer setting and its bounds. It fits into one storage slot.
struct Parameter {
    uint64 value;
    uint64 least;
    uint64 most;
}

struct NamedParameter {
    string name;
    Parameter its;
}

/// @title Numeric settings of a cluster, which the contract's owner can change
interface IClusterParams {
    /// @notice The parameter has this value from this version on. Versions have no gaps.
    event ParameterSet(uint64 indexed version, string name, uint64 value);

    /// @notice The contract has no parameter with this name.
    error UnknownParameter(string name);
    /// @notice The name is given twice, or its upper bound is zero.
    error WrongParameter(string name);
    error OutOfBounds(string name, uint64 value, uint64 least, uint64 most);

    /// @notice Sets a parameter. Only the owner may call it.
    function set(string calldata name, uint64 value) external;

    /// @notice How often parameters were set, including their initial values.
    function version() external view returns (uint64);

    function valueOf(string calldata name) external view returns (uint64);

    /// @notice All parameters, always in the same order.
    function parameters() external view returns (NamedParameter[] memory);
}
