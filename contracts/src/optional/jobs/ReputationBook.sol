// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IReputationBook, Reputation} from "./IReputationBook.sol";

/// @title A copy of workers' reputations, for contracts on another chain
///
/// SAFETY ASSUMES that the writer is the cluster's service: nothing here checks a proof.
///
/// WHO MAY: the writer may count jobs. The owner may name another writer.
contract ReputationBook is Ownable2Step, IReputationBook {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;

    /// @inheritdoc IReputationBook
    address public writer;
    /// @inheritdoc IReputationBook
    mapping(address worker => mapping(bytes32 job => bool)) public isCounted;
    mapping(address worker => Reputation) private _reputations;

    constructor(address owner, address writer_) Ownable(owner) {
        _setWriter(writer_);
    }

    /// @inheritdoc IReputationBook
    function incrementJobs(address worker, bytes32 job, bool succeeded, uint16 reputation)
        external
    {
        require(msg.sender == writer, NotWriter(msg.sender, writer));
        if (isCounted[worker][job]) return;

        isCounted[worker][job] = true;
        Reputation storage known = _reputations[worker];
        known.score = reputation;
        if (succeeded) ++known.jobsCompleted;
        else ++known.jobsFailed;
        emit JobCounted(worker, job, succeeded, reputation);
    }

    /// @inheritdoc IReputationBook
    function setWriter(address writer_) external onlyOwner {
        _setWriter(writer_);
    }

    /// @inheritdoc IReputationBook
    function reputationOf(address worker) external view returns (Reputation memory) {
        return _reputations[worker];
    }

    function _setWriter(address writer_) private {
        writer = writer_;
        emit WriterSet(writer_);
    }
}
