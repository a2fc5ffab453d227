// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @notice A workload that has had the role `private`.
struct PrivateGrant {
    address appId;
    /// The block in which it was recorded.
    uint64 blockNumber;
    bytes32 composeHash;
}

/// @title The record of the workloads that members have served private state
interface IPrivateGrants {
    event PrivateGrantRecorded(address indexed appId, bytes32 indexed composeHash);

    /// @notice The workload is in `privateGrants` already.
    error GrantAlreadyRecorded(address appId, bytes32 composeHash);

    /// @notice Adds a workload to `privateGrants` for good. This gives it no role. Only an active
    /// member that is not revoked may call it.
    function recordPrivateGrant(address appId, bytes32 composeHash) external;
}
