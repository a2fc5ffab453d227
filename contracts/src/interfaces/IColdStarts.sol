// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

/// @title Restarts of a cluster after a full outage
interface IColdStarts {
    /// @notice A cold start began this mandate. The boot keys are ascending by slot; `former` is
    /// the beginning that it follows.
    event ColdStarted(uint64 indexed mandate, bytes32[] bootKeys, bytes32 former);
    /// @notice The owner permitted one cold start without these members, before `expiry` (seconds
    /// since the Unix epoch). Both values are 0 if the owner withdrew the permit.
    event ColdStartPermitted(uint256 absentSlots, uint64 expiry);

    /// @notice A cold start gives one boot key, possibly zero, for each active member.
    error WrongBootKeyCount(uint256 count, uint256 expected);
    /// @notice A cold start must name the boots of at least a quorum, the leader's among them.
    error BootKeysBelowQuorum(uint256 named, uint256 quorum);
    /// @notice The leader that makes a cold start must name its own boot.
    error LeaderBootKeyMissing(uint8 slot);
    /// @notice A cold start must follow a recorded beginning. It may follow the empty log only
    /// while nothing is anchored.
    error UnknownBeginning(bytes32 beginning);
    /// @notice The allowance of cold starts is used up. Try again at `allowedAt` (seconds since the
    /// Unix epoch).
    error TooManyColdStarts(uint256 allowedAt);
    /// @notice A permit must leave at least a quorum of the members.
    error PermitBelowQuorum(uint256 remaining, uint256 quorum);
    /// @notice Only `coldStartWithPermit` may excuse a member, and only one in a valid permit.
    error AbsenceNotPermitted(uint8 slot);
    /// @notice `coldStartWithPermit` must excuse at least one member. Use `coldStart` instead.
    error NobodyExcused();

    /// @notice Replaces the roster's boot keys after a full outage. Only the leader may call it.
    /// There may be 256 cold starts in a row, and that allowance refills by one every ten minutes.
    /// @param bootKeys one for each active member, ascending by slot; a minority of them may be
    /// zero
    /// @param former the beginning of the log to continue; zero: the log is empty
    function coldStart(uint64 mandate, bytes32[] calldata bootKeys, bytes32 former) external;

    /// @notice Like `coldStart`, but the boot key with all bits set excuses a member that the
    /// owner's permit lists. The leader cannot be excused, and excused members do not count towards
    /// the quorum of named boots.
    function coldStartWithPermit(uint64 mandate, bytes32[] calldata bootKeys, bytes32 former)
        external;

    /// @notice Permits one cold start without these members, and replaces any earlier permit. It
    /// ends after 24 hours, or with the next cold start of either kind. A member that is removed
    /// drops out of it. Only the owner may call it.
    /// @param absentSlots bit i is set for the active member in slot i; 0 withdraws the permit
    function permitColdStart(uint256 absentSlots) external;
}
