// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterStaking} from "../../src/optional/governance/ClusterStaking.sol";
import {IJobBook, JobSpec} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

contract SetFeeTest is JobBookTest {
    address private immutable RECEIVER = vm.addr(uint256(keccak256("receiver")));

    function test_refusesWhoeverDoesNotOwnTheMembershipContract() public {
        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.NotMembershipOwner.selector, STRANGER, OWNER)
        );
        vm.prank(STRANGER);
        book.setFee(100, RECEIVER);
    }

    function test_refusesMoreThanATenth() public {
        vm.expectRevert(abi.encodeWithSelector(IJobBook.FeeTooHigh.selector, 1001, 1000));
        vm.prank(OWNER);
        book.setFee(1001, RECEIVER);
    }

    function test_refusesAFeeForNobody() public {
        vm.expectRevert(abi.encodeWithSelector(IJobBook.NoReceiver.selector));
        vm.prank(OWNER);
        book.setFee(0, address(0));
    }

    function test_takesNothingUntilItIsSet() public {
        uint256 id = create(address(0));
        setFee(1000);
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        assertEq(WORKER.balance, 1 ether);
        assertEq(RECEIVER.balance, 0);
    }

    /// It was one percent when the creator signed, and ten when the transaction was mined.
    function test_isNoneThatTheCreatorDidNotAgreeTo() public {
        setFee(1000);
        JobSpec memory spec = specIn(address(0));
        vm.expectRevert(abi.encodeWithSelector(IJobBook.FeeTooHigh.selector, 1000, 100));
        vm.prank(CREATOR);
        book.createJobWithFeeLimit{value: 1 ether}(spec, 100);

        setFee(100);
        vm.prank(CREATOR);
        uint256 id = book.createJobWithFeeLimit{value: 1 ether}(spec, 100);
        assertEq(book.jobOf(id).feeBasisPoints, 100);
    }

    function test_isWhatItWasWhenTheJobWasCreated() public {
        setFee(250);
        JobSpec memory spec = specIn(address(0));
        spec.reward = 0.975 ether;
        bytes32 funding = keccak256(abi.encode(CREATOR, spec));
        vm.expectEmit(address(book));
        emit IJobBook.JobCreated(1, CREATOR, funding, spec);
        uint256 id = create(address(0));
        setFee(1000);

        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.expectEmit(address(book));
        emit IJobBook.JobPaid(id, WORKER, address(0), 0.975 ether);
        vm.expectEmit(address(book));
        emit IJobBook.FeeTaken(id, RECEIVER, 0.025 ether);
        vm.expectEmit(address(book));
        emit IJobBook.Claimed(address(0), RECEIVER, 0.025 ether);
        settle(id, WORKER, proof);
        assertEq(WORKER.balance, 0.975 ether);
        assertEq(RECEIVER.balance, 0.025 ether);
    }

    function test_isNotTakenOfARefund() public {
        setFee(1000);
        uint256 before = CREATOR.balance;
        uint256 id = create(address(0));
        settle(id, address(0), proofFor(id, refunded()));
        assertEq(CREATOR.balance, before);
    }

    function test_isNotTakenOfTokens() public {
        setFee(1000);
        uint256 id = create(address(token));
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        assertEq(book.creditOf(address(token), WORKER), 1 ether);
    }

    function test_isACreditWhereItsReceiverRefusesIt() public {
        setFee(1000);
        uint256 id = create(address(0));
        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.etch(RECEIVER, hex"fe");
        settle(id, WORKER, proof);
        assertEq(book.creditOf(address(0), RECEIVER), 0.1 ether);
        vm.etch(RECEIVER, "");
        book.claim(address(0), RECEIVER);
        assertEq(RECEIVER.balance, 0.1 ether);
    }

    function test_isSharedByStakesInTheTwoWeeksAfterTheJobWasPaid() public {
        ClusterStaking staking = newStaking();
        setFee(1000, address(staking));
        uint256 id = create(address(0));
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        vm.warp(block.timestamp + 14 days);
        assertEq(staking.rewardOf(STRANGER), 0.1 ether);
    }

    function test_noSettlerCanHaveItGatherByTooLittleGas() public {
        ClusterStaking staking = newStaking();
        setFee(1000, address(staking));
        uint256 id = create(address(0));
        Proof memory proof = proofFor(id, confirmed(WORKER));
        bytes memory call = abi.encodeCall(
            book.settle,
            (id, WORKER, proof.held, proof.path, proof.checkpoint, proof.signers, proof.signatures)
        );
        uint256 gas = 100_000;
        bool settled;
        while (!settled) {
            gas += 200;
            (settled,) = address(book).call{gas: gas}(call);
        }
        vm.warp(block.timestamp + 14 days);
        assertEq(staking.rewardOf(STRANGER), 0.1 ether);
    }

    function setFee(uint16 basisPoints) private {
        setFee(basisPoints, RECEIVER);
    }

    function setFee(uint16 basisPoints, address receiver) private {
        vm.expectEmit(address(book));
        emit IJobBook.FeeSet(basisPoints, receiver);
        vm.prank(OWNER);
        book.setFee(basisPoints, receiver);
    }
}
