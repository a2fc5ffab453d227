// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC721} from "@openzeppelin/contracts/token/ERC721/IERC721.sol";
import {INodeAccess} from "./interfaces/INodeAccess.sol";
import {IRegistrationChecks} from "./interfaces/IRegistrationChecks.sol";
import {IRegistrationPolicy} from "./interfaces/IRegistrationPolicy.sol";
import {IRoster} from "./interfaces/IRoster.sol";
import {KeyProof, NodeRecord} from "./interfaces/MembershipTypes.sol";
import {Endpoints} from "./libraries/Endpoints.sol";
import {KmsSignatureChain} from "./libraries/KmsSignatureChain.sol";
import {MembershipStorage} from "./MembershipStorage.sol";

/// @title Decides whether a node may register
/// @notice These checks take much code, run rarely and write nothing. So they are a part of
/// `MembershipViews`, and the membership contract calls them.
abstract contract RegistrationChecks is MembershipStorage, IRegistrationChecks {
    /// @inheritdoc IRegistrationChecks
    function requireRegistrable(
        address wallet,
        uint256 tokenId,
        NodeRecord calldata record,
        KeyProof calldata proof
    ) external view {
        _requireUnused(wallet, tokenId, record.instanceId);
        require(record.instanceId != 0, IRoster.ZeroInstanceId());
        requireEndpoint(record.endpoint);
        requirePeerEndpoint(record.peerEndpoint);
        KmsSignatureChain.requireDerivedKey(proof, wallet, record.instanceId);
        _requireIssuedAppKey(proof);
    }

    /// @inheritdoc IRegistrationChecks
    function requireEndpoint(string calldata endpoint) public pure {
        _requireText(endpoint);
        require(Endpoints.hasHost(bytes(endpoint)), IRegistrationPolicy.InvalidEndpoint(endpoint));
    }

    /// @inheritdoc IRegistrationChecks
    function requirePeerEndpoint(string calldata peerEndpoint) public pure {
        _requireText(peerEndpoint);
    }

    /// @inheritdoc IRegistrationChecks
    function nodeWalletOf(uint256 tokenId) public view returns (address) {
        address assigned = _tokens[tokenId].nodeWallet;
        return assigned == address(0) ? IERC721(address(this)).ownerOf(tokenId) : assigned;
    }

    function _requireUnused(address wallet, uint256 tokenId, bytes20 instanceId) private view {
        address nodeWallet = nodeWalletOf(tokenId);
        require(nodeWallet == wallet, IRoster.NotNodeWallet(tokenId, wallet, nodeWallet));
        Token storage token = _tokens[tokenId];
        require(!token.revoked, INodeAccess.TokenRevoked(tokenId));
        require(!_isVoid(tokenId), INodeAccess.TokenVoid(tokenId));
        require(token.seat == 0, INodeAccess.TokenInUse(tokenId));
        Wallet storage known = _wallets[wallet];
        require(!_tokens[known.tokenId].revoked, IRoster.WalletRevoked(wallet));
        require(!_isVoid(known.tokenId), IRoster.WalletAbandoned(wallet));
        require(known.seat == 0, IRoster.WalletInUse(wallet));
        Instance storage instance = _instances[instanceId];
        require(!_tokens[instance.tokenId].revoked, INodeAccess.InstanceRevoked(instanceId));
        require(instance.seat == 0, INodeAccess.InstanceInUse(instanceId));
    }

    /// @dev Requires that an allowed root signed the proof's app key, for an allowed epoch. A proof
    /// does not name its epoch, so each one is tried.
    function _requireIssuedAppKey(KeyProof calldata proof) private view {
        for (uint32 epoch = _app.oldestEpoch;; ++epoch) {
            address signer = KmsSignatureChain.recoverKmsRoot(proof, _app.id, epoch);
            if (_findKmsRoot(signer) < _kmsRoots.length) return;
            require(
                epoch < _app.epoch, KmsSignatureChain.InvalidKmsSignature(signer, _kmsRoots[0])
            );
        }
    }

    function _requireText(string calldata text) private pure {
        uint256 length = bytes(text).length;
        require(
            length != 0 && length <= Endpoints.ENDPOINT_BYTES_MAX,
            IRegistrationPolicy.InvalidEndpointLength(length, Endpoints.ENDPOINT_BYTES_MAX)
        );
        uint256 position = Endpoints.firstForbidden(bytes(text));
        require(position == length, IRegistrationPolicy.InvalidEndpointCharacter(position));
    }
}
