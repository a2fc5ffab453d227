// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {EnumerableSet} from "@openzeppelin/contracts/utils/structs/EnumerableSet.sol";
import {IAppAuthBasicManagement} from "./interfaces/IAppAuthBasicManagement.sol";
import {IAppAuthorization} from "./interfaces/IAppAuthorization.sol";
import {NodeAccess} from "./NodeAccess.sol";

/// @title The owner's lists of what may get the app's keys from dstack's KMS
/// @notice `KmsViews` applies them when the KMS asks. A change here does not stop instances that
/// already run.
abstract contract AppAuthorization is NodeAccess, IAppAuthBasicManagement, IAppAuthorization {
    using EnumerableSet for EnumerableSet.Bytes32Set;

    /// @inheritdoc IAppAuthBasicManagement
    function addComposeHash(bytes32 composeHash) external onlyOwner {
        _composeHashes.add(composeHash);
        emit ComposeHashAdded(composeHash);
    }

    /// @inheritdoc IAppAuthBasicManagement
    function removeComposeHash(bytes32 composeHash) external onlyOwner {
        _composeHashes.remove(composeHash);
        emit ComposeHashRemoved(composeHash);
    }

    /// @inheritdoc IAppAuthBasicManagement
    function addDevice(bytes32 deviceId) external onlyOwner {
        _deviceIds.add(deviceId);
        emit DeviceAdded(deviceId);
    }

    /// @inheritdoc IAppAuthBasicManagement
    function removeDevice(bytes32 deviceId) external onlyOwner {
        _deviceIds.remove(deviceId);
        emit DeviceRemoved(deviceId);
    }

    /// @inheritdoc IAppAuthorization
    function setAllowAnyDevice(bool allowed) external onlyOwner {
        _allowAnyDevice = allowed;
        emit AllowAnyDeviceSet(allowed);
    }

    /// @inheritdoc IAppAuthorization
    function setAllowAnyTeeVariant(bool allowed) external onlyOwner {
        _allowAnyTeeVariant = allowed;
        emit AllowAnyTeeVariantSet(allowed);
    }

    /// @inheritdoc IAppAuthorization
    function setRequireTcbUpToDate(bool required) external onlyOwner {
        _requireTcbUpToDate = required;
        emit RequireTcbUpToDateSet(required);
    }

    /// @inheritdoc IAppAuthorization
    function addOsImageHash(bytes32 osImageHash) external onlyOwner {
        if (_osImages.add(osImageHash)) emit OsImageHashAdded(osImageHash);
    }

    /// @inheritdoc IAppAuthorization
    function removeOsImageHash(bytes32 osImageHash) external onlyOwner {
        if (!_osImages.remove(osImageHash)) return;
        require(_osImages.length() != 0, LastOsImage(osImageHash));

        emit OsImageHashRemoved(osImageHash);
    }
}
