// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IAppAuth} from "./IAppAuth.sol";
import {IAppEpochAuth, IAppEpochAuthWithTicket} from "./IAppEpochAuth.sol";

/// @title The read-only functions that `KmsViews` implements
/// @notice Call them at the address of the membership contract.
interface IKmsViews is IAppAuth, IAppEpochAuth, IAppEpochAuthWithTicket {
    /// @inheritdoc IAppEpochAuth
    function currentAppEpoch()
        external
        view
        override(IAppEpochAuth, IAppEpochAuthWithTicket)
        returns (uint256);

    /// @notice The app whose keys are accepted, as dstack writes it: the address of its contract.
    function appId() external view returns (address);

    /// @notice Address of the oldest allowed KMS root. The members' shared secrets come from it.
    function kmsRoot() external view returns (address);

    /// @return roots All allowed KMS roots, oldest first.
    /// @return generation How often the oldest root or app epoch has changed since mandate 1 began.
    function kmsRoots() external view returns (address[] memory roots, uint64 generation);

    /// @notice The range of app epochs whose keys are accepted.
    function appEpochs() external view returns (uint32 oldest, uint32 current);

    /// @notice Whether machines other than dstack's TDX guests may have the app's keys.
    function allowAnyTeeVariant() external view returns (bool);

    /// @notice All entries of the three allow-lists, in no order.
    function allowLists()
        external
        view
        returns (
            bytes32[] memory composeHashes,
            bytes32[] memory deviceIds,
            bytes32[] memory osImages
        );

    function allowedComposeHashes(bytes32 composeHash) external view returns (bool);

    function allowedDeviceIds(bytes32 deviceId) external view returns (bool);

    function allowedOsImages(bytes32 osImageHash) external view returns (bool);

    /// @notice How many OS images are listed; with none listed, every image is allowed.
    function osImageCount() external view returns (uint256);

    function allowAnyDevice() external view returns (bool);

    function requireTcbUpToDate() external view returns (bool);
}
