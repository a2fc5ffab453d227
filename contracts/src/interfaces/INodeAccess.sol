// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title Tokens that admit nodes
/// @notice One ERC-721 token admits one node. Its holder is the node's operator; the node itself
/// acts from a wallet of its own, which the holder assigns.
interface INodeAccess {
    /// @notice A token was minted. `name` is what its operator calls the node, and may be empty.
    event NodeAccessMinted(uint256 indexed tokenId, address indexed to, string name);
    /// @notice `nodeWallet` may register with the token; zero gives that right back to the holder.
    /// A transfer has the same effect without this event.
    event NodeWalletAssigned(uint256 indexed tokenId, address indexed nodeWallet);

    /// @notice A node's name has at most `lengthMax` bytes.
    error NodeNameTooLong(uint256 length, uint256 lengthMax);
    /// @notice Only the token's holder may call this.
    error NotTokenHolder(uint256 tokenId, address caller);
    /// @notice The token's node is registered: it must leave first.
    error TokenInUse(uint256 tokenId);
    /// @notice The token was revoked.
    error TokenRevoked(uint256 tokenId);
    /// @notice The token was minted before a recovery.
    error TokenVoid(uint256 tokenId);
    /// @notice The instance is registered already.
    error InstanceInUse(bytes20 instanceId);
    /// @notice The token that the instance was last registered with is revoked.
    error InstanceRevoked(bytes20 instanceId);
    /// @notice An address was zero where it must not be.
    error ZeroAddress();

    /// @notice Mints a token without a node name. Only the owner may mint, because a holder can
    /// assign its token to another operator's new node, which may then register with it.
    /// A mint runs no code of `to`.
    /// @return tokenId from 1 upwards
    function mint(address to) external returns (uint256 tokenId);

    /// @notice Mints a token for a node called `name`, at most 64 bytes. The name is for people,
    /// and appears in the token's metadata. Only the owner may call it.
    /// @return tokenId from 1 upwards
    function mintNodeAccess(address to, string calldata name) external returns (uint256 tokenId);

    /// @notice Lets `nodeWallet` register with the token; zero undoes that. Only the holder may
    /// call it, while no node is registered with the token.
    function assign(uint256 tokenId, address nodeWallet) external;
}
