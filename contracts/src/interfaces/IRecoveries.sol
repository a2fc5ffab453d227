// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Anchor, Checkpoint} from "./MembershipTypes.sol";

/// @notice The owner's declaration. The new members check the values that describe the backup.
struct RecoveryRequest {
    /// 1 for the contract's first recovery, and at most 64.
    uint64 number;
    /// The backup's checkpoint, revision and time.
    Checkpoint checkpoint;
    uint64 revision;
    uint64 backupTimeMs;
    /// The number of keys whose values the backup lacks.
    uint64 lostKeys;
    /// The hash of the ticket that authorises the restore.
    bytes32 ticketHash;
    /// How many registrations start the new cluster.
    uint16 genesisSize;
    /// Seconds since the Unix epoch. The request is valid in the 30 days up to this time.
    uint64 expiry;
}

/// @notice A recovery that the owner has declared.
struct Recovery {
    RecoveryRequest request;
    /// All zeros if nothing was anchored since the recovery before.
    Anchor abandonedAnchor;
    /// The highest mandate so far. The new genesis takes the next number.
    uint64 lastMandate;
    /// This token and all earlier ones are void.
    uint64 lastTokenId;
    uint64 blockNumber;
    uint64 timestamp;
}

/// @notice An active member at the time of a recovery.
struct FormerMember {
    uint8 slot;
    address wallet;
    bool revoked;
}

/// @title Recoveries of a cluster that has lost its machines
interface IRecoveries {
    /// @notice All memberships have ended, and new members may restore the state with this hash.
    event RecoveryDeclared(
        uint64 indexed number, bytes32 stateHash, uint64 lastMandate, uint64 lastTokenId
    );

    /// @notice A request must have the next number, so that it cannot be used twice.
    error WrongRecoveryNumber(uint64 number, uint64 expected);
    /// @notice Each recovery raises the cluster's revisions, so their number is limited.
    error TooManyRecoveries(uint256 countMax);
    /// @notice The request has expired, or expires more than 30 days from now.
    error RecoveryOutOfTime(uint64 expiry, uint256 timestamp);
    /// @notice No recovery has this number.
    error UnknownRecovery(uint64 number);

    /// @notice Ends all memberships, voids all tokens, and clears the anchor and the permit. The
    /// mandate is then 0 until `genesisSize` new wallets have registered with new tokens. Only the
    /// owner may call it, and only if the cluster has ever started.
    function declareRecovery(RecoveryRequest calldata request) external;
}
