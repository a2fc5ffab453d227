// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";

/// @title The workloads that may use a cluster's store, and their roles
/// @notice One contract serves all clusters of a chain. Its address follows from its bytecode
/// alone, and nodes have it built in. So the bytecode must never change, and the address takes the
/// place of a `VERSION`. A workload proves by a quote which app it is and what it runs.
///
/// SAFETY ASSUMES that a membership contract reports its owner truthfully.
///
/// WHO MAY: the owner of a membership contract may change the list of that cluster.
contract Workloads {
    struct Workload {
        address appId;
        bytes32 composeHash;
        /// @dev A role in the cluster's store, which defines what the workload may read and write.
        string role;
    }

    /// @notice Limited because nodes read the whole list at every poll.
    uint256 public constant WORKLOADS_MAX = 64;

    mapping(address membership => Workload[] allowed) private _workloads;

    event WorkloadAllowed(
        address indexed membership, address indexed appId, bytes32 indexed composeHash, string role
    );
    event WorkloadDisallowed(
        address indexed membership, address indexed appId, bytes32 indexed composeHash
    );

    error NotOwner(address caller, address owner);
    error TooManyWorkloads(uint256 most);
    error NotAllowed(address appId, bytes32 composeHash);

    modifier onlyOwnerOf(address membership) {
        address owner = Ownable(membership).owner();
        require(msg.sender == owner, NotOwner(msg.sender, owner));
        _;
    }

    /// @notice All allowed workloads, in no order. A workload appears once for each of its roles.
    function workloadsOf(address membership) external view returns (Workload[] memory) {
        return _workloads[membership];
    }

    /// @notice Gives a workload one more role.
    function allow(address membership, address appId, bytes32 composeHash, string calldata role)
        external
        onlyOwnerOf(membership)
    {
        Workload[] storage workloads = _workloads[membership];
        require(workloads.length < WORKLOADS_MAX, TooManyWorkloads(WORKLOADS_MAX));

        workloads.push(Workload(appId, composeHash, role));
        emit WorkloadAllowed(membership, appId, composeHash, role);
    }

    /// @notice Takes all roles from a workload. Nodes see that at their next poll.
    function disallow(address membership, address appId, bytes32 composeHash)
        external
        onlyOwnerOf(membership)
    {
        Workload[] storage workloads = _workloads[membership];
        uint256 before = workloads.length;
        // Go backwards, so that the entry that fills a gap has been checked already.
        for (uint256 i = before; i > 0; --i) {
            Workload storage each = workloads[i - 1];
            if (each.appId != appId || each.composeHash != composeHash) continue;
            workloads[i - 1] = workloads[workloads.length - 1];
            workloads.pop();
        }
        require(workloads.length < before, NotAllowed(appId, composeHash));

        emit WorkloadDisallowed(membership, appId, composeHash);
    }
}
