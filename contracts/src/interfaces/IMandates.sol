// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title Changes of leader and of members
/// @notice Every call names the current mandate. A change of leader or members starts the next one,
/// so a call made for an older mandate has no effect.
interface IMandates {
    /// @notice A member voted to end the mandate.
    event NoConfidenceCast(uint64 indexed mandate, uint8 indexed slot, uint8 indexed successor);
    /// @notice A member took its vote back.
    event NoConfidenceWithdrawn(uint64 indexed mandate, uint8 indexed slot);
    /// @notice A pending node became a member with this mandate.
    event MemberAdmitted(uint64 indexed mandate, uint8 indexed slot, uint256 indexed tokenId);
    /// @notice A member was removed with this mandate.
    event MemberRemoved(uint64 indexed mandate, uint8 indexed slot, uint256 indexed tokenId);

    /// @notice The genesis is not complete: there is no mandate yet.
    error NotStarted();
    /// @notice The call names another mandate than the current one.
    error StaleMandate(uint64 mandate, uint64 currentMandate);
    /// @notice Only the leader's wallet may call this.
    error NotLeader(address caller);
    /// @notice The slot holds no active member.
    error NotActive(uint8 slot);
    /// @notice The slot holds no pending node, or another boot than the one named.
    error NotPending(uint8 slot);
    /// @notice The member was revoked.
    error MemberRevoked(uint8 slot);
    /// @notice The leader cannot be its own successor.
    error SuccessorIsLeader(uint8 slot);
    /// @notice The leader cannot be removed; it must hand over first.
    error LeaderNotRemovable(uint8 slot);
    /// @notice The member is neither departing nor revoked.
    error NotLeaving(uint8 slot);
    /// @notice The member has voted in this mandate.
    error AlreadyVoted(uint64 mandate, uint8 slot);
    /// @notice The member has no vote to withdraw in this mandate.
    error NotVoted(uint64 mandate, uint8 slot);
    /// @notice The signatures are no longer valid.
    error DeadlineExpired(uint64 deadline, uint256 blockTimestamp);
    /// @notice The roster is full.
    error MaxMembersReached(uint256 maxMembers);

    /// @notice Votes to end the mandate, or withdraws that vote if `noConfidence` is false. The
    /// vote that completes a quorum names the next leader, whatever earlier votes named. Active
    /// members may call it, including the leader.
    /// @param successor slot of another active member; ignored by a withdrawal
    function castVote(uint64 mandate, uint8 successor, bool noConfidence) external;

    /// @notice Ends the mandate by the signatures of a quorum over one EIP-712 `NoConfidence`,
    /// which names the leader's wallet. Anyone may bring them.
    /// @param deadline until when the signatures are valid, in seconds since the Unix epoch
    /// @param signerBitmap bit i is set if the member in slot i signed
    /// @param signatures 65 bytes (r, s, v with v 27 or 28) for each signer, ascending by slot
    function submitNoConfidence(
        uint64 mandate,
        uint8 successor,
        uint64 deadline,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external;

    /// @notice Hands leadership to another active member. Only the leader may call it, even if it
    /// is revoked.
    function handOver(uint64 mandate, uint8 successor) external;

    /// @notice Makes a pending node a member. Only the leader may call it.
    /// @param bootKey the boot that the leader has verified; the call reverts if the node has
    /// another one now
    function admit(uint64 mandate, uint8 slot, bytes32 bootKey) external;

    /// @notice Removes a departing or revoked member other than the leader. Or drops a pending
    /// node, which starts no mandate. Only the leader may call it.
    function remove(uint64 mandate, uint8 slot) external;

    /// @notice Marks an active member, even the leader, as departing. It needs a quorum's
    /// signatures over one EIP-712 `Removal` that names the member's wallet. Anyone may submit
    /// them.
    /// @param deadline until when the signatures are valid, in seconds since the Unix epoch
    /// @param signerBitmap bit i is set if the member in slot i signed
    /// @param signatures 65 bytes (r, s, v with v 27 or 28) for each signer, ascending by slot
    function submitRemoval(
        uint64 mandate,
        uint8 slot,
        uint64 deadline,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external;
}
