// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title The part of an app's management that dstack's own tools call
/// @dev ERC-165 id 0x8fd37527. Adding an entry twice, or removing a missing one, is no error,
/// because those tools do both.
interface IAppAuthBasicManagement {
    event ComposeHashAdded(bytes32 composeHash);
    event ComposeHashRemoved(bytes32 composeHash);
    event DeviceAdded(bytes32 deviceId);
    event DeviceRemoved(bytes32 deviceId);

    /// @notice Allows a compose file, by the SHA-256 of its bytes. Only the owner may call it.
    function addComposeHash(bytes32 composeHash) external;

    /// @notice Disallows a compose file. Running instances go on. Only the owner may call it.
    function removeComposeHash(bytes32 composeHash) external;

    /// @notice Allows a machine. Only the owner may call it.
    function addDevice(bytes32 deviceId) external;

    /// @notice Disallows a machine. Only the owner may call it.
    function removeDevice(bytes32 deviceId) external;
}
