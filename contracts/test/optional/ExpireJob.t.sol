// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IJobBook} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

contract ExpireJobTest is JobBookTest {
    uint256 private id;

    function setUp() public override {
        super.setUp();
        id = create(address(token));
    }

    function test_refusesAsLongAsTheClusterMaySettle() public {
        uint64 expiresAt = uint64(block.timestamp + 2 hours + 30 days);
        vm.warp(expiresAt);
        vm.expectRevert(abi.encodeWithSelector(IJobBook.NotExpired.selector, expiresAt, expiresAt));
        book.expire(id);
    }

    function test_refundsTheCreatorOnceWhoeverAsks() public {
        vm.warp(block.timestamp + 2 hours + 30 days + 1);
        vm.expectEmit(address(book));
        emit IJobBook.JobRefunded(id, CREATOR, address(token), 1 ether);
        vm.prank(STRANGER);
        book.expire(id);
        assertEq(book.creditOf(address(token), CREATOR), 1 ether);

        vm.expectRevert(abi.encodeWithSelector(IJobBook.JobClosed.selector, id));
        book.expire(id);
        vm.expectRevert(abi.encodeWithSelector(IJobBook.UnknownJob.selector, id + 1));
        book.expire(id + 1);
    }

    function test_aConfirmedWorkerIsPaidThoughNobodySettledForAMonth() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.warp(block.timestamp + 2 hours + 30 days);
        vm.prank(CREATOR);
        vm.expectPartialRevert(IJobBook.NotExpired.selector);
        book.expire(id);
        settle(id, WORKER, proof);
        assertEq(book.creditOf(address(token), WORKER), 1 ether);
    }

    function test_cancel_isForTheCreatorAlone() public {
        vm.expectRevert(abi.encodeWithSelector(IJobBook.NotCreator.selector, STRANGER, CREATOR));
        vm.prank(STRANGER);
        book.cancelJob(id);
    }

    function test_cancel_asksAndMovesNothing() public {
        vm.expectEmit(address(book));
        emit IJobBook.JobCancellationRequested(id);
        vm.prank(CREATOR);
        book.cancelJob(id);
        assertEq(book.jobOf(id).escrow, 1 ether);

        // Members take in every event, so no creator can have the same one written again and again.
        vm.recordLogs();
        vm.prank(CREATOR);
        book.cancelJob(id);
        assertEq(vm.getRecordedLogs().length, 0);

        // A worker had done it by then.
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        vm.expectRevert(abi.encodeWithSelector(IJobBook.JobClosed.selector, id));
        vm.prank(CREATOR);
        book.cancelJob(id);
    }
}
