// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IClusterParams, NamedParameter, Parameter} from "./IClusterParams.sol";

/// @title Numeric settings of a cluster, which a DAO can change
/// @notice Their names and bounds are fixed when the contract is created.
///
/// SAFETY ASSUMES that no combination of values within the bounds harms the cluster. Only the
/// bounds protect it from this contract's owner.
///
/// LIVENESS ASSUMES nothing: a cluster that cannot read the chain keeps its last values.
///
/// WHO MAY: the owner may set values. Anyone may read them.
contract ClusterParams is Ownable2Step, IClusterParams {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;

    /// @inheritdoc IClusterParams
    uint64 public version;
    string[] private _names;
    mapping(string name => Parameter) private _parameters;

    constructor(address owner, NamedParameter[] memory initial) Ownable(owner) {
        for (uint256 i = 0; i < initial.length; ++i) {
            (string memory name, Parameter memory its) = (initial[i].name, initial[i].its);
            require(its.most > 0 && _parameters[name].most == 0, WrongParameter(name));
            _names.push(name);
            _parameters[name] = its;
            _set(name, its.value);
        }
    }

    /// @inheritdoc IClusterParams
    function set(string calldata name, uint64 value) external onlyOwner {
        _set(name, value);
    }

    /// @inheritdoc IClusterParams
    function valueOf(string calldata name) external view returns (uint64) {
        return _known(name).value;
    }

    /// @inheritdoc IClusterParams
    function parameters() external view returns (NamedParameter[] memory all) {
        all = new NamedParameter[](_names.length);
        for (uint256 i = 0; i < all.length; ++i) {
            all[i] = NamedParameter(_names[i], _parameters[_names[i]]);
        }
    }

    function _set(string memory name, uint64 value) private {
        Parameter storage its = _known(name);
        (uint64 least, uint64 most) = (its.least, its.most);
        require(least <= value && value <= most, OutOfBounds(name, value, least, most));

        its.value = value;
        emit ParameterSet(++version, name, value);
    }

    function _known(string memory name) private view returns (Parameter storage its) {
        its = _parameters[name];
        require(its.most > 0, UnknownParameter(name));
    }
}
