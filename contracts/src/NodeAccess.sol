// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {ERC721} from "@openzeppelin/contracts/token/ERC721/ERC721.sol";
import {INodeAccess} from "./interfaces/INodeAccess.sol";

/// @title Tokens that admit nodes
/// @notice A token cannot be transferred while a node is registered with it, so a membership never
/// changes hands.
abstract contract NodeAccess is ERC721, Ownable2Step, INodeAccess {
    /// @dev `seat` is the slot of the token's node plus 1, or 0 if no node is registered with it.
    struct Token {
        address nodeWallet;
        uint16 seat;
        bool revoked;
    }

    /// @dev One storage slot. `tokenId` is the token of the wallet's current or last registration.
    /// The wallet counts as revoked if that token is.
    struct Wallet {
        uint64 tokenId;
        uint16 seat;
    }

    /// @dev Like `Wallet`, for an instance.
    struct Instance {
        uint64 tokenId;
        uint16 seat;
    }

    uint256 internal constant NODE_NAME_BYTES_MAX = 64;

    uint64 private _lastTokenId;

    mapping(uint256 tokenId => Token) internal _tokens;
    mapping(address wallet => Wallet) internal _wallets;
    mapping(bytes20 instanceId => Instance) internal _instances;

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

    /// @inheritdoc INodeAccess
    function tokenFor(address wallet) external view returns (uint256 tokenId) {
        Wallet storage known = _wallets[wallet];
        tokenId = known.tokenId;
        if (known.seat != 0 || _serves(tokenId, wallet)) return tokenId;
        tokenId = _lastTokenId;
        while (tokenId != 0 && !_serves(tokenId, wallet)) --tokenId;
    }

    /// @inheritdoc INodeAccess
    function isRevoked(uint256 tokenId) external view returns (bool) {
        return _tokens[tokenId].revoked;
    }

    /// @inheritdoc INodeAccess
    function totalMinted() external view returns (uint256) {
        return _lastTokenId;
    }

    /// @notice Always empty: tokens have no metadata elsewhere.
    function tokenURI(uint256 tokenId) public view override returns (string memory) {
        _requireOwned(tokenId);
        return "";
    }

    /// @inheritdoc INodeAccess
    function nodeWalletOf(uint256 tokenId) public view returns (address) {
        address holder = _requireOwned(tokenId);
        address assigned = _tokens[tokenId].nodeWallet;
        return assigned == address(0) ? holder : assigned;
    }

    /// @inheritdoc ERC721
    function _update(address to, uint256 tokenId, address auth)
        internal
        override
        returns (address from)
    {
        require(_tokens[tokenId].seat == 0, TokenInUse(tokenId));

        delete _tokens[tokenId].nodeWallet;
        return super._update(to, tokenId, auth);
    }

    function _mintNodeAccess(address to, string memory name) private returns (uint256 tokenId) {
        uint256 length = bytes(name).length;
        require(length <= NODE_NAME_BYTES_MAX, NodeNameTooLong(length, NODE_NAME_BYTES_MAX));

        tokenId = ++_lastTokenId;
        emit NodeAccessMinted(tokenId, to, name);

        _safeMint(to, tokenId);
    }

    function _serves(uint256 tokenId, address wallet) private view returns (bool) {
        Token storage token = _tokens[tokenId];
        return tokenId != 0 && !token.revoked && token.seat == 0 && nodeWalletOf(tokenId) == wallet;
    }

    function _requireIdleAndHeld(uint256 tokenId) private view {
        require(_requireOwned(tokenId) == msg.sender, NotTokenHolder(tokenId, msg.sender));
        require(!_tokens[tokenId].revoked, TokenRevoked(tokenId));
        require(_tokens[tokenId].seat == 0, TokenInUse(tokenId));
    }
}
