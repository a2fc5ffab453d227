// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

/// @title The KMS root and app id that registrations must prove, and the format of endpoints
interface IRegistrationPolicy {
    /// @notice Keys that this KMS root signed are accepted from now on, and no others.
    event KmsRootSet(address indexed kmsRoot);
    /// @notice Keys of this app are accepted from now on, and no others.
    event AppIdSet(address indexed appId);

    /// @notice Mandate 1 has begun, so KMS root and app id can no longer change.
    error AlreadyStarted();
    /// @notice An endpoint has at least 1 and at most `lengthMax` bytes.
    error InvalidEndpointLength(uint256 length, uint256 lengthMax);
    /// @notice An endpoint holds a byte other than visible ASCII, or an at sign or a backslash.
    error InvalidEndpointCharacter(uint256 position);
    /// @notice An endpoint is `http://` or `https://` and a lower-case host, then optionally a port
    /// and a path.
    error InvalidEndpoint(string endpoint);

    /// @notice Sets the KMS root for later registrations. Only the owner may call it, before
    /// mandate 1.
    function setKmsRoot(address newKmsRoot) external;

    /// @notice Sets the app id for later registrations. Only the owner may call it, before mandate
    /// 1.
    function setAppId(address newAppId) external;

    /// @notice Address of the KMS root's key.
    function kmsRoot() external view returns (address);

    /// @notice The app whose keys are accepted, as dstack writes it: the address of its contract.
    function appId() external view returns (address);
}
