// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {INodeAccess} from "./interfaces/INodeAccess.sol";
import {IRegistrationPolicy} from "./interfaces/IRegistrationPolicy.sol";
import {RosterState} from "./RosterState.sol";

/// @title The KMS roots, app id and app epochs that registrations prove
abstract contract RegistrationPolicy is RosterState, IRegistrationPolicy {
    uint256 private constant KMS_ROOTS_MAX = 8;
    uint256 private constant APP_EPOCHS_MAX = 8;

    constructor(address kmsRoot_) {
        _setKmsRoot(kmsRoot_);
        _setAppId(address(this));
    }

    /// @inheritdoc IRegistrationPolicy
    function setKmsRoot(address newKmsRoot) external onlyOwner {
        _setKmsRoot(newKmsRoot);
    }

    /// @inheritdoc IRegistrationPolicy
    function addKmsRoot(address root) external onlyOwner {
        require(root != address(0), INodeAccess.ZeroAddress());
        uint256 count = _kmsRoots.length;
        require(_findKmsRoot(root) == count, KmsRootAlreadyAllowed(root));
        require(count < KMS_ROOTS_MAX, TooManyKmsRoots(KMS_ROOTS_MAX));

        _kmsRoots.push(root);
        emit KmsRootAdded(root);
    }

    /// @inheritdoc IRegistrationPolicy
    function removeKmsRoot(address root) external onlyOwner {
        uint256 position = _findKmsRoot(root);
        uint256 count = _kmsRoots.length;
        require(position < count, KmsRootNotAllowed(root));
        require(count > 1, LastKmsRoot());

        // Unchecked: positions are below KMS_ROOTS_MAX, and there will never be 2^64 generations.
        unchecked {
            for (uint256 i = position + 1; i < count; ++i) {
                _kmsRoots[i - 1] = _kmsRoots[i];
            }
            if (position == 0 && _hasEverStarted()) ++_kmsGeneration;
        }
        _kmsRoots.pop();
        emit KmsRootRemoved(root);
        if (position == 0) emit KmsRootSet(_kmsRoots[0]);
    }

    /// @inheritdoc IRegistrationPolicy
    function setAppId(address newAppId) external onlyOwner {
        _setAppId(newAppId);
    }

    /// @inheritdoc IRegistrationPolicy
    function setAppEpochs(uint32 oldest, uint32 current) external onlyOwner {
        // Unchecked: the first comparison rules out an underflow, and there will never be 2^64
        // generations.
        unchecked {
            require(
                oldest <= current && current - oldest < APP_EPOCHS_MAX,
                InvalidAppEpochs(oldest, current)
            );
            if (oldest != _app.oldestEpoch && _hasEverStarted()) ++_kmsGeneration;
        }
        _app.oldestEpoch = oldest;
        _app.epoch = current;
        emit AppEpochsSet(oldest, current);
    }

    function _setKmsRoot(address newKmsRoot) private {
        _requireNotStarted();
        require(newKmsRoot != address(0), INodeAccess.ZeroAddress());

        delete _kmsRoots;
        _kmsRoots.push(newKmsRoot);
        emit KmsRootSet(newKmsRoot);
    }

    function _setAppId(address newAppId) private {
        _requireNotStarted();
        require(newAppId != address(0), INodeAccess.ZeroAddress());

        _app.id = newAppId;
        emit AppIdSet(newAppId);
    }

    /// @dev Members accept only keys of the roots and app that the contract names. So replacing them
    /// later would exclude all of them.
    function _requireNotStarted() private view {
        require(!_hasEverStarted(), AlreadyStarted());
    }
}
