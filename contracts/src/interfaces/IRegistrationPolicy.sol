// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

/// @title The KMS roots and app id that registrations must prove, and the format of endpoints
interface IRegistrationPolicy {
    /// @notice This is now the oldest allowed KMS root. The one before it is no longer allowed.
    event KmsRootSet(address indexed kmsRoot);
    /// @notice Keys that this KMS root signed are accepted too.
    event KmsRootAdded(address indexed kmsRoot);
    /// @notice Keys that this KMS root signed are no longer accepted.
    event KmsRootRemoved(address indexed kmsRoot);
    /// @notice Keys of this app are accepted from now on, and no others.
    event AppIdSet(address indexed appId);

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

    /// @notice Address of the oldest allowed KMS root. The members' shared secrets come from it.
    function kmsRoot() external view returns (address);

    /// @return roots All allowed KMS roots, oldest first.
    /// @return generation How often `kmsRoot` has changed since mandate 1 began.
    function kmsRoots() external view returns (address[] memory roots, uint64 generation);

    /// @notice The app whose keys are accepted, as dstack writes it: the address of its contract.
    function appId() external view returns (address);
}
