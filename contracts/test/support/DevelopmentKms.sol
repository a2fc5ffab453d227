// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IAppAuth} from "../../src/interfaces/IAppAuth.sol";

/// @notice What dstack's KMS contract does for those who deploy an app, written from its interface: which
/// apps may boot, on which OS images, and whose keys they get. Everything that the real one leaves to
/// its owner anyone may do here.
contract DevelopmentKms is IAppAuth {
    struct KmsInfo {
        /// The secp256k1 root, compressed.
        bytes k256Pubkey;
        bytes caPubkey;
        bytes quote;
        bytes eventlog;
    }

    event AppRegistered(address appId);

    KmsInfo public kmsInfo;
    mapping(address appId => bool registered) public registeredApps;
    mapping(uint256 epoch => mapping(bytes32 osImageHash => bool allowed)) public
        allowedOsImagesAtEpoch;
    bytes[] private _rootKeys;
    bytes[] private _caKeys;
    uint256 private _epoch;

    constructor(bytes memory rootKey, bytes memory caKey) {
        kmsInfo.k256Pubkey = rootKey;
        kmsInfo.caPubkey = caKey;
        _rootKeys.push(rootKey);
        _caKeys.push(caKey);
    }

    /// @notice Announces the next root. It is not used until it is activated.
    function registerRootEpoch(bytes calldata caPubkey, bytes calldata k256Pubkey, string calldata)
        external
    {
        _rootKeys.push(k256Pubkey);
        _caKeys.push(caPubkey);
    }

    function activateRootEpoch(uint256 epoch, bytes32) external {
        require(epoch == _epoch + 1, "Not the next epoch");

        _epoch = epoch;
        kmsInfo.k256Pubkey = _rootKeys[epoch];
        kmsInfo.caPubkey = _caKeys[epoch];
    }

    function rootEpochCount() external view returns (uint256) {
        return _rootKeys.length;
    }

    function currentRootEpoch() external view returns (uint256 epoch, bytes32 chainHash) {
        return (_epoch, 0);
    }

    /// @notice As in the real contract, this shows only the images of epoch 0.
    function allowedOsImages(bytes32 osImageHash) external view returns (bool) {
        return allowedOsImagesAtEpoch[0][osImageHash];
    }

    function registerApp(address appId) external {
        require(appId != address(0), "Invalid app ID");

        registeredApps[appId] = true;
        emit AppRegistered(appId);
    }

    /// @notice Allows an image in the current epoch. Each epoch starts without images.
    function addOsImageHash(bytes32 osImageHash) external {
        allowedOsImagesAtEpoch[_epoch][osImageHash] = true;
    }

    /// @inheritdoc IAppAuth
    function isAppAllowed(AppBootInfo calldata bootInfo)
        external
        view
        returns (bool isAllowed, string memory reason)
    {
        if (!registeredApps[bootInfo.appId]) return (false, "App not registered");
        if (!allowedOsImagesAtEpoch[_epoch][bootInfo.osImageHash]) {
            return (false, "OS image is not allowed");
        }
        if (bootInfo.appId.code.length == 0) {
            return (false, "App not deployed or invalid address");
        }
        return IAppAuth(bootInfo.appId).isAppAllowed(bootInfo);
    }
}
