// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC5267} from "@openzeppelin/contracts/interfaces/IERC5267.sol";
import {IERC5192} from "./IERC5192.sol";
import {PrivateGrant} from "./IPrivateGrants.sol";
import {FormerMember, Recovery} from "./IRecoveries.sol";
import {ClusterView, Member, NodeView, TokenView} from "./MembershipTypes.sol";

/// @title The read-only functions that `MembershipViews` implements
/// @notice Call them at the address of the membership contract.
interface IMembershipViews is IERC5192, IERC5267 {
    /// @notice Mandate, leader, active members and beginnings at one block.
    /// @dev A beginning is sha256(the beginning that it follows, its mandate as 8 bytes, the boot
    /// keys of its roster ascending by slot). The genesis follows the empty log, which is zero.
    function cluster() external view returns (ClusterView memory);

    /// @notice The nodes that wait to be admitted, ascending by slot.
    function pending() external view returns (Member[] memory);

    /// @notice A wallet's standing, slot and token.
    function nodeOf(address wallet) external view returns (NodeView memory);

    /// @notice The current mandate; 0 until the genesis is complete, and again after a recovery.
    function mandate() external view returns (uint64);

    /// @notice The size of a majority of the roster.
    function quorum() external view returns (uint256);

    /// @notice The most members that may be active at once.
    function maxMembers() external view returns (uint256);

    /// @notice The members that have voted to end a mandate, bit i for slot i.
    function votersOf(uint64 mandate) external view returns (uint256 bitmap);

    /// @notice The members that `coldStartWithPermit` may excuse, bit i for slot i. It is 0 once
    /// the permit has expired or was used.
    function coldStartPermit() external view returns (uint256 absentSlots);

    /// @notice The wallets in the permit that are not active members now. A cold start need not
    /// wait for them. It is empty once the permit has expired, but a cold start does not use it up.
    function excusedFormerMembers() external view returns (address[] memory wallets);

    /// @notice The account besides the owner that may give and withdraw permits; zero if none.
    function guardian() external view returns (address);

    /// @notice Every grant of the role `private` that members have recorded, oldest first.
    function privateGrants() external view returns (PrivateGrant[] memory);

    /// @notice Whether the workload is in `privateGrants`.
    function isGrantRecorded(address app, bytes32 composeHash) external view returns (bool);

    /// @notice All recoveries that the owner has declared, oldest first.
    function recoveries() external view returns (Recovery[] memory);

    /// @notice The beginnings and the roster that a recovery ended, ordered as in `cluster`. Both
    /// are empty if no cluster had formed since the recovery before.
    function abandonedCluster(uint64 number)
        external
        view
        returns (bytes32[] memory beginnings, FormerMember[] memory members);

    /// @notice The value of `block.number` when this contract was created.
    function creationBlock() external view returns (uint64);

    /// @notice A token's name, standing and slot. Reverts if the token does not exist.
    function tokenOf(uint256 tokenId) external view returns (TokenView memory);

    /// @notice Finds a wallet's token: the one that it is registered with; else its last one, if it
    /// may use that again; else the newest one that it may use; else 0.
    /// @dev This may search all tokens. Any holder can assign its token to a wallet that never
    /// registered, and later retire that node. So if untrusted accounts hold tokens, configure each
    /// node's token instead.
    function tokenFor(address wallet) external view returns (uint256 tokenId);

    /// @notice Whether the token was revoked.
    function isRevoked(uint256 tokenId) external view returns (bool);

    /// @notice Whether the token was minted before a recovery, and so admits no node.
    function isVoid(uint256 tokenId) external view returns (bool);

    /// @notice How many tokens have been minted.
    function totalMinted() external view returns (uint256);

    /// @notice The same as `totalMinted`, because tokens cannot be burnt.
    function totalSupply() external view returns (uint256);

    /// @notice The leader's wallet; zero while the mandate is 0.
    function currentLeader() external view returns (address);

    /// @notice The size of the roster, including revoked and departing members.
    function totalActiveNodes() external view returns (uint256);

    /// @notice The votes that replace a leader: the same as `quorum`.
    function requiredVotes() external view returns (uint256);

    /// @notice The instance ids of the roster, ascending by slot. Each id has 20 bytes, followed by
    /// 12 zero bytes.
    function getActiveInstances() external view returns (bytes32[] memory);
}
