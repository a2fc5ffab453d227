// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title Further rules on which instances get the app's keys
interface IAppAuthorization {
    event AllowAnyDeviceSet(bool allowAnyDevice);
    event AllowAnyTeeVariantSet(bool allowAnyTeeVariant);
    event RequireTcbUpToDateSet(bool requireTcbUpToDate);
    event OsImageHashAdded(bytes32 osImageHash);
    event OsImageHashRemoved(bytes32 osImageHash);

    /// @notice An empty list would allow every OS image. Add another image before removing this one.
    error LastOsImage(bytes32 osImageHash);

    /// @notice Allows every machine, listed or not. Only the owner may call it.
    function setAllowAnyDevice(bool allowed) external;

    /// @notice Allows machines that the KMS does not report as "dstack-tdx". They are refused by
    /// default. Only the owner may call it.
    function setAllowAnyTeeVariant(bool allowed) external;

    /// @notice Requires the platform's TCB status to be `UpToDate`. Only the owner may call it.
    function setRequireTcbUpToDate(bool required) external;

    /// @notice Allows an OS image. Once any is listed, unlisted ones are refused. Only the owner
    /// may call it.
    function addOsImageHash(bytes32 osImageHash) external;

    /// @notice Takes an OS image off the list, unless it is the last. Only the owner may call it.
    function removeOsImageHash(bytes32 osImageHash) external;
}
