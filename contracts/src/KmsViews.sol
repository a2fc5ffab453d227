// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {EnumerableSet} from "@openzeppelin/contracts/utils/structs/EnumerableSet.sol";
import {IAppAuth} from "./interfaces/IAppAuth.sol";
import {IAppEpochAuth, IAppEpochAuthWithTicket} from "./interfaces/IAppEpochAuth.sol";
import {IKmsViews} from "./interfaces/IKmsViews.sol";
import {MembershipStorage} from "./MembershipStorage.sol";

/// @title Decides which instances get the app's keys from dstack's KMS
/// @notice The KMS asks when an instance boots, and when it signs a certificate. The allow-lists of
/// `AppAuthorization` apply to every app epoch. This is a part of `MembershipViews`.
abstract contract KmsViews is MembershipStorage, IKmsViews {
    using EnumerableSet for EnumerableSet.Bytes32Set;

    bytes32 private constant UP_TO_DATE_HASH = keccak256("UpToDate");
    bytes32 private constant TDX_HASH = keccak256("dstack-tdx");

    /// @inheritdoc IAppAuth
    /// @dev Its callers derive the keys of epoch 0, and do not report the kind of machine. They are
    /// served as long as that epoch is allowed, so a later epoch that the KMS does not see keeps no
    /// instance from booting.
    function isAppAllowed(AppBootInfo calldata bootInfo)
        external
        view
        returns (bool isAllowed, string memory reason)
    {
        reason = _findRefusal(bootInfo, 0);
        isAllowed = bytes(reason).length == 0;
    }

    /// @inheritdoc IAppEpochAuth
    function authorizeApp(Request calldata request) external view returns (Decision memory) {
        return _decide(request.bootInfo, request.requestedAppEpoch, request.teeVariant);
    }

    /// @inheritdoc IAppEpochAuthWithTicket
    function authorizeApp(RequestWithTicket calldata request)
        external
        view
        returns (Decision memory)
    {
        return _decide(request.bootInfo, request.requestedAppEpoch, request.teeVariant);
    }

    /// @inheritdoc IKmsViews
    function appId() external view returns (address) {
        return _app.id;
    }

    /// @inheritdoc IKmsViews
    function kmsRoot() external view returns (address) {
        return _kmsRoots[0];
    }

    /// @inheritdoc IKmsViews
    function kmsRoots() external view returns (address[] memory roots, uint64 generation) {
        return (_kmsRoots, _kmsGeneration);
    }

    /// @inheritdoc IKmsViews
    function currentAppEpoch() external view returns (uint256) {
        return _app.epoch;
    }

    /// @inheritdoc IKmsViews
    function appEpochs() external view returns (uint32 oldest, uint32 current) {
        return (_app.oldestEpoch, _app.epoch);
    }

    /// @inheritdoc IKmsViews
    function allowAnyTeeVariant() external view returns (bool) {
        return _allowAnyTeeVariant;
    }

    /// @inheritdoc IKmsViews
    function allowLists()
        external
        view
        returns (
            bytes32[] memory composeHashes,
            bytes32[] memory deviceIds,
            bytes32[] memory osImages
        )
    {
        return (_composeHashes.values(), _deviceIds.values(), _osImages.values());
    }

    /// @inheritdoc IKmsViews
    function allowedComposeHashes(bytes32 composeHash) external view returns (bool) {
        return _composeHashes.contains(composeHash);
    }

    /// @inheritdoc IKmsViews
    function allowedDeviceIds(bytes32 deviceId) external view returns (bool) {
        return _deviceIds.contains(deviceId);
    }

    /// @inheritdoc IKmsViews
    function allowedOsImages(bytes32 osImageHash) external view returns (bool) {
        return _osImages.contains(osImageHash);
    }

    /// @inheritdoc IKmsViews
    function osImageCount() external view returns (uint256) {
        return _osImages.length();
    }

    /// @inheritdoc IKmsViews
    function allowAnyDevice() external view returns (bool) {
        return _allowAnyDevice;
    }

    /// @inheritdoc IKmsViews
    function requireTcbUpToDate() external view returns (bool) {
        return _requireTcbUpToDate;
    }

    function _decide(
        AppBootInfo calldata bootInfo,
        EpochChoice calldata epoch,
        string calldata teeVariant
    ) private view returns (Decision memory decision) {
        decision.currentAppEpoch = _app.epoch;
        if (_allowAnyTeeVariant || keccak256(bytes(teeVariant)) == TDX_HASH) {
            decision.rejectionReason =
                _findRefusal(bootInfo, epoch.isSet ? epoch.value : _app.epoch);
        } else {
            decision.rejectionReason = "TEE variant not allowed";
        }
        decision.authorized = bytes(decision.rejectionReason).length == 0;
    }

    /// @return reason Empty if the instance may have the keys of that epoch.
    function _findRefusal(AppBootInfo calldata bootInfo, uint256 epoch)
        private
        view
        returns (string memory reason)
    {
        if (epoch < _app.oldestEpoch || epoch > _app.epoch) return "App epoch not allowed";
        if (_requireTcbUpToDate && keccak256(bytes(bootInfo.tcbStatus)) != UP_TO_DATE_HASH) {
            return "TCB status is not up to date";
        }
        if (!_composeHashes.contains(bootInfo.composeHash)) return "Compose hash not allowed";
        if (!_allowAnyDevice && !_deviceIds.contains(bootInfo.deviceId)) {
            return "Device not allowed";
        }
        if (_osImages.length() != 0 && !_osImages.contains(bootInfo.osImageHash)) {
            return "OS image is not allowed";
        }
    }
}
