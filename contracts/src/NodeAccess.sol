// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IERC4906} from "@openzeppelin/contracts/interfaces/IERC4906.sol";
import {ERC721} from "@openzeppelin/contracts/token/ERC721/ERC721.sol";
import {IERC5192} from "./interfaces/IERC5192.sol";
import {INodeAccess} from "./interfaces/INodeAccess.sol";
import {MembershipStorage} from "./MembershipStorage.sol";

/// @title Tokens that admit nodes
/// @notice A token cannot be transferred while a node is registered with it, so a membership never
/// changes hands.
abstract contract NodeAccess is MembershipStorage, ERC721, Ownable2Step, IERC4906, INodeAccess {
    uint256 internal constant NODE_NAME_BYTES_MAX = 64;

    /// @inheritdoc INodeAccess
    function mint(address to) external onlyOwner returns (uint256 tokenId) {
        return _mintNodeAccess(to, "");
    }

    /// @inheritdoc INodeAccess
    function mintNodeAccess(address to, string calldata name)
        external
        onlyOwner
        returns (uint256 tokenId)
    {
        return _mintNodeAccess(to, name);
    }

    /// @inheritdoc INodeAccess
    function assign(uint256 tokenId, address nodeWallet) external {
        _requireIdleAndHeld(tokenId);

        _tokens[tokenId].nodeWallet = nodeWallet;
        emit NodeWalletAssigned(tokenId, nodeWallet);
    }

    /// @inheritdoc ERC721
    function _update(address to, uint256 tokenId, address auth)
        internal
        override
        returns (address from)
    {
        Token storage token = _tokens[tokenId];
        require(token.seat == 0, TokenInUse(tokenId));

        delete token.nodeWallet;
        from = super._update(to, tokenId, auth);
        if (from != address(0) && from != to) ++token.generation;
    }

    function _mintNodeAccess(address to, string memory name) private returns (uint256 tokenId) {
        uint256 length = bytes(name).length;
        require(length <= NODE_NAME_BYTES_MAX, NodeNameTooLong(length, NODE_NAME_BYTES_MAX));

        tokenId = ++_lastTokenId;
        if (length != 0) _nodeNames[tokenId] = name;
        emit NodeAccessMinted(tokenId, to, name);
        emit IERC5192.Unlocked(tokenId);

        // `_safeMint` would let a holder's code revert a whole batch of the owner, such as a
        // recovery. The owner can revoke a token that is stuck in a contract.
        _mint(to, tokenId);
    }

    function _requireIdleAndHeld(uint256 tokenId) private view {
        require(_requireOwned(tokenId) == msg.sender, NotTokenHolder(tokenId, msg.sender));
        require(!_tokens[tokenId].revoked, TokenRevoked(tokenId));
        require(!_isVoid(tokenId), TokenVoid(tokenId));
        require(_tokens[tokenId].seat == 0, TokenInUse(tokenId));
    }
}
