// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IReputationBook, Reputation} from "../../src/optional/jobs/IReputationBook.sol";
import {ReputationBook} from "../../src/optional/jobs/ReputationBook.sol";
import {ClusterTest} from "../support/ClusterTest.sol";

contract ReputationBookTest is ClusterTest {
    address private immutable WRITER = vm.addr(uint256(keccak256("writer")));
    address private constant WORKER = address(0xA1);

    ReputationBook private book;

    function setUp() public override {
        book = new ReputationBook(OWNER, WRITER);
    }

    function test_refusesWhoeverIsNotTheWriter() public {
        vm.expectRevert(abi.encodeWithSelector(IReputationBook.NotWriter.selector, OWNER, WRITER));
        vm.prank(OWNER);
        book.incrementJobs(WORKER, "a", true, 520);
    }

    function test_refusesAnotherWriterByAnyoneButTheOwner() public {
        vm.expectRevert(
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, WRITER)
        );
        vm.prank(WRITER);
        book.setWriter(WORKER);
    }

    function test_countsEachJobForItsWorkerOnce() public {
        vm.expectEmit(address(book));
        emit IReputationBook.JobCounted(WORKER, "a", true, 520);
        count(WORKER, "a", true, 520);
        count(WORKER, "b", false, 505);
        count(STRANGER, "b", true, 510);

        vm.recordLogs();
        count(WORKER, "a", true, 520);
        count(STRANGER, "b", false, 999);
        assertEq(vm.getRecordedLogs().length, 0);
        assertReputation(WORKER, Reputation(505, 1, 1));
        assertReputation(STRANGER, Reputation(510, 1, 0));
        assertReputation(OWNER, Reputation(0, 0, 0));
        assertTrue(book.isCounted(WORKER, "b"));
        assertFalse(book.isCounted(STRANGER, "a"));
    }

    function test_goesOnWithTheNextWriterWhereTheFormerStopped() public {
        count(WORKER, "a", true, 520);
        vm.expectEmit(address(book));
        emit IReputationBook.WriterSet(STRANGER);
        vm.prank(OWNER);
        book.setWriter(STRANGER);

        vm.expectRevert(
            abi.encodeWithSelector(IReputationBook.NotWriter.selector, WRITER, STRANGER)
        );
        vm.prank(WRITER);
        book.incrementJobs(WORKER, "b", true, 540);
        vm.startPrank(STRANGER);
        book.incrementJobs(WORKER, "a", true, 540);
        book.incrementJobs(WORKER, "b", true, 540);
        assertReputation(WORKER, Reputation(540, 2, 0));
    }

    function count(address worker, bytes32 job, bool succeeded, uint16 reputation) private {
        vm.prank(WRITER);
        book.incrementJobs(worker, job, succeeded, reputation);
    }

    function assertReputation(address worker, Reputation memory expected) private view {
        assertEq(abi.encode(book.reputationOf(worker)), abi.encode(expected));
    }
}
