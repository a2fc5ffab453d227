// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @notice A worker's record. It fits into one storage slot.
struct Reputation {
    /// 0 to 1000, after its latest job.
    uint16 score;
    uint64 jobsCompleted;
    uint64 jobsFailed;
}

/// @title Workers' reputations, for contracts on another chain than the cluster's
interface IReputationBook {
    /// @notice A job was counted.
    event JobCounted(
        address indexed worker, bytes32 indexed job, bool succeeded, uint16 reputation
    );
    /// @notice From now on only this account may write.
    event WriterSet(address indexed writer);

    /// @notice Only the writer may call this.
    error NotWriter(address caller, address writer);

    /// @notice Counts a job for a worker. A repeated call does nothing and is no error, so a
    /// transaction can safely be sent again. One job can be counted for several workers, which
    /// failed at it or agreed on its result.
    /// @param job its id in the cluster, as text: "c5"
    /// @param reputation the worker's score after this job
    function incrementJobs(address worker, bytes32 job, bool succeeded, uint16 reputation) external;

    /// @notice Names another writer. Only the owner may call it.
    function setWriter(address writer) external;

    /// @notice The one account that writes: the wallet of the cluster's service.
    function writer() external view returns (address);

    /// @notice All zero for a worker that did no job.
    function reputationOf(address worker) external view returns (Reputation memory);

    /// @notice Whether a job was counted for that worker.
    function isCounted(address worker, bytes32 job) external view returns (bool);
}
