// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title The KMS roots, app id and app epochs that registrations prove, and endpoints' format
interface IRegistrationPolicy {
    /// @notice This is now the oldest allowed KMS root. The one before it is no longer allowed.
    event KmsRootSet(address indexed kmsRoot);
    /// @notice Keys that this KMS root signed are accepted too.
    event KmsRootAdded(address indexed kmsRoot);
    /// @notice Keys that this KMS root signed are no longer accepted.
    event KmsRootRemoved(address indexed kmsRoot);
    /// @notice Keys of this app are accepted from now on, and no others.
    event AppIdSet(address indexed appId);
    /// @notice Keys of the app epochs from `oldest` to `current` are accepted.
    event AppEpochsSet(uint32 oldest, uint32 current);

    /// @notice Mandate 1 has begun, so the app id can no longer change, and KMS roots can only be
    /// added and removed.
    error AlreadyStarted();
    /// @notice The root is in `kmsRoots` already.
    error KmsRootAlreadyAllowed(address root);
    /// @notice The root is not in `kmsRoots`.
    error KmsRootNotAllowed(address root);
    /// @notice The only KMS root cannot be removed.
    error LastKmsRoot();
    /// @notice At most `countMax` KMS roots are allowed at a time.
    error TooManyKmsRoots(uint256 countMax);
    /// @notice An endpoint has at least 1 and at most `lengthMax` bytes.
    error InvalidEndpointLength(uint256 length, uint256 lengthMax);
    /// @notice An endpoint holds a byte other than visible ASCII, or an at sign or a backslash.
    error InvalidEndpointCharacter(uint256 position);
    /// @notice An endpoint is `http://` or `https://` and a lower-case host, then optionally a port
    /// and a path.
    error InvalidEndpoint(string endpoint);
    /// @notice Between one and eight app epochs must be allowed.
    error InvalidAppEpochs(uint32 oldest, uint32 current);

    /// @notice Replaces all KMS roots by this one. Only the owner may call it, before mandate 1.
    function setKmsRoot(address newKmsRoot) external;

    /// @notice Allows a further KMS root, as the newest. Only the owner may call it.
    function addKmsRoot(address root) external;

    /// @notice Stops allowing a KMS root. Members then refuse each member whose wallet comes from
    /// it. If it was the oldest, they also replace their shared secrets. Only the owner may call it.
    function removeKmsRoot(address root) external;

    /// @notice Sets the app id for later registrations. Only the owner may call it, before mandate
    /// 1.
    function setAppId(address newAppId) external;

    /// @notice Rotates the app's key. The KMS derives the keys of `current` for each instance that
    /// boots, and keys from `oldest` to `current` are accepted. If `oldest` changes, members also
    /// replace their shared secrets. Only the owner may call it.
    /// @dev Unlike in dstack's own contract, both values may fall. A KMS or a guest OS without app
    /// epochs boots nothing unless `current` is 0, and this contract cannot be upgraded.
    function setAppEpochs(uint32 oldest, uint32 current) external;
}
