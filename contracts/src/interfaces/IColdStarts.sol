// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title Restarts of a cluster after a full outage
interface IColdStarts {
    /// @notice A cold start began this mandate. The boot keys are ascending by slot; `former` is
    /// the beginning that it follows.
    event ColdStarted(uint64 indexed mandate, bytes32[] bootKeys, bytes32 former);
    /// @notice One cold start is permitted without these active members, before `expiry` (seconds
    /// since the Unix epoch). Both values are 0 if the permit was withdrawn.
    event ColdStartPermitted(uint256 absentSlots, uint64 expiry);
    /// @notice The permit of the next `ColdStartPermitted` names this active or former member.
    event AbsencePermitted(address indexed wallet);
    /// @notice The owner named a guardian; zero: there is none.
    event GuardianSet(address indexed guardian);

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
    /// @notice Nodes read a permit's wallets in one call, so their number is limited.
    error PermitTooLong(uint256 length, uint256 lengthMax);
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
    /// permit lists. The leader cannot be excused, and excused members do not count towards
    /// the quorum of named boots.
    function coldStartWithPermit(uint64 mandate, bytes32[] calldata bootKeys, bytes32 former)
        external;

    /// @notice Permits a cold start without these wallets, and replaces any earlier permit. Only
    /// the owner and the guardian may call it. The permit lasts 24 hours. Its active members must
    /// leave a quorum, and are excused only until the next cold start of either kind. Its former
    /// members are excused for the whole time, and so is an active one once it is removed.
    /// @dev A cold start also waits for a removed member until the log has settled its removal.
    /// This contract does not know the log, so the nodes check that part of the permit themselves.
    /// @param wallets up to 256 wallets that are or were registered; none withdraws the permit
    function permitColdStartWithout(address[] calldata wallets) external;

    /// @notice Like `permitColdStartWithout`, for active members only.
    /// @param absentSlots bit i is set for the active member in slot i; 0 withdraws the permit
    function permitColdStart(uint256 absentSlots) external;

    /// @notice Names the one account besides the owner that may give and withdraw permits. Only the
    /// owner may call it. Like the allow-lists, the guardian stays when the owner changes.
    /// @param newGuardian zero for none
    function setGuardian(address newGuardian) external;
}
