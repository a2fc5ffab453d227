// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {INodeAccess} from "./interfaces/INodeAccess.sol";
import {IRegistrationPolicy} from "./interfaces/IRegistrationPolicy.sol";
import {Endpoints} from "./libraries/Endpoints.sol";
import {RosterState} from "./RosterState.sol";

/// @title The KMS root and app id that registrations must prove, and the format of endpoints
abstract contract RegistrationPolicy is RosterState, IRegistrationPolicy {
    /// @inheritdoc IRegistrationPolicy
    address public kmsRoot;
    /// @inheritdoc IRegistrationPolicy
    address public appId;

    constructor(address kmsRoot_) {
        _setKmsRoot(kmsRoot_);
        _setAppId(address(this));
    }

    /// @inheritdoc IRegistrationPolicy
    function setKmsRoot(address newKmsRoot) external onlyOwner {
        _setKmsRoot(newKmsRoot);
    }

    /// @inheritdoc IRegistrationPolicy
    function setAppId(address newAppId) external onlyOwner {
        _setAppId(newAppId);
    }

    /// @dev For the URL that clients use.
    function _requireEndpoint(string calldata endpoint) internal pure {
        _requireText(endpoint);
        require(Endpoints.hasHost(bytes(endpoint)), InvalidEndpoint(endpoint));
    }

    /// @dev For the address that members dial.
    function _requirePeerEndpoint(string calldata peerEndpoint) internal pure {
        _requireText(peerEndpoint);
    }

    function _setKmsRoot(address newKmsRoot) private {
        _requireNotStarted();
        require(newKmsRoot != address(0), INodeAccess.ZeroAddress());

        kmsRoot = newKmsRoot;
        emit KmsRootSet(newKmsRoot);
    }

    function _setAppId(address newAppId) private {
        _requireNotStarted();
        require(newAppId != address(0), INodeAccess.ZeroAddress());

        appId = newAppId;
        emit AppIdSet(newAppId);
    }

    /// @dev Members accept only keys of the root and app that the contract names. So a later change
    /// would exclude all of them.
    function _requireNotStarted() private view {
        require(_cluster.mandate == 0, AlreadyStarted());
    }

    function _requireText(string calldata text) private pure {
        uint256 length = bytes(text).length;
        require(
            length != 0 && length <= Endpoints.ENDPOINT_BYTES_MAX,
            InvalidEndpointLength(length, Endpoints.ENDPOINT_BYTES_MAX)
        );
        uint256 position = Endpoints.firstForbidden(bytes(text));
        require(position == length, InvalidEndpointCharacter(position));
    }
}
