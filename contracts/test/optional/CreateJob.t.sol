// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {SafeERC20} from "@openzeppelin/contracts/token/ERC20/utils/SafeERC20.sol";
import {IJobBook, Job, JobSpec} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";
import {Greedy, Oddity} from "./support/Tokens.sol";

contract CreateJobTest is JobBookTest {
    function test_refusesADeadlineThatIsNotInTheFuture() public {
        JobSpec memory spec = specIn(address(0));
        spec.deadline = uint64(block.timestamp);
        refuses(
            spec,
            1 ether,
            abi.encodeWithSelector(
                IJobBook.DeadlinePassed.selector, block.timestamp, block.timestamp
            )
        );
    }

    function testFuzz_refusesToKeepAnythingForMoreThanAYear(uint64 deadline, uint32 review)
        public
    {
        uint256 latest = block.timestamp + 365 days;
        deadline = uint64(bound(deadline, latest + 1, type(uint64).max));
        JobSpec memory spec = specIn(address(0));
        (spec.deadline, spec.reviewSeconds) = (deadline, review);
        uint256 end = uint256(deadline) + review;
        refuses(spec, 1 ether, abi.encodeWithSelector(IJobBook.EndsTooLate.selector, end, latest));

        (spec.deadline, spec.reviewSeconds) = (uint64(latest - 1 hours), 1 hours + 1);
        refuses(
            spec,
            1 ether,
            abi.encodeWithSelector(IJobBook.EndsTooLate.selector, latest + 1, latest)
        );
        spec.reviewSeconds = 1 hours;
        createAs(spec);
    }

    function test_refusesAnInputCidThatIsNone() public {
        JobSpec memory spec = specIn(address(0));
        spec.inputCid = string(new bytes(257));
        refuses(spec, 1 ether, abi.encodeWithSelector(IJobBook.InputCidTooLong.selector, 257, 256));
    }

    function test_refusesAnyOtherPaymentThanTheReward() public {
        JobSpec memory spec = specIn(address(0));
        refuses(spec, 1, abi.encodeWithSelector(IJobBook.WrongPayment.selector, 1, 1 ether));
        spec = specIn(address(token));
        refuses(spec, 1, abi.encodeWithSelector(IJobBook.WrongPayment.selector, 1, 0));
    }

    function test_refusesAJobForNothing() public {
        JobSpec memory spec = specIn(address(0));
        spec.reward = 0;
        refuses(spec, 0, abi.encodeWithSelector(IJobBook.NoReward.selector));
        spec.token = address(token);
        refuses(spec, 0, abi.encodeWithSelector(IJobBook.NoReward.selector));
        token.become(Oddity.Lies);
        refuses(specIn(address(token)), 0, abi.encodeWithSelector(IJobBook.NoReward.selector));
    }

    /// Members keep each job for good.
    function test_refusesAJobForNextToNothing() public {
        JobSpec memory spec = specIn(address(0));
        spec.reward = 1e12 - 1;
        refuses(
            spec,
            spec.reward,
            abi.encodeWithSelector(IJobBook.RewardTooSmall.selector, 1e12 - 1, 1e12)
        );
        spec.reward = 1e12;
        createAs(spec);
        // The book does not know what tokens are worth, so the minimum does not apply.
        (spec.token, spec.reward) = (address(token), 1);
        createAs(spec);
    }

    function test_refusesATokenThatIsNoContractOrAnswersFalse() public {
        refuses(specIn(STRANGER), 0, abi.encodeWithSelector(IJobBook.NotAToken.selector, STRANGER));
        token.become(Oddity.AnswersFalse);
        refuses(
            specIn(address(token)),
            0,
            abi.encodeWithSelector(SafeERC20.SafeERC20FailedOperation.selector, address(token))
        );
    }

    function test_tellsAllThatTheClusterNeedsAndKeepsTheRest() public {
        JobSpec memory spec = specIn(address(0));
        spec.provider = WORKER;
        vm.expectEmit(address(book));
        emit IJobBook.JobCreated(1, CREATOR, keccak256(abi.encode(CREATOR, spec)), spec);
        assertEq(createAs(spec), 1);
        assertEq(create(address(token)), 2);

        assertEq(book.jobCount(), 2);
        Job memory job = book.jobOf(1);
        assertEq(job.creator, CREATOR);
        assertEq(job.expiresAt, uint256(spec.deadline) + spec.reviewSeconds + 30 days);
        assertEq(job.provider, WORKER);
        assertEq(job.token, address(0));
        assertEq(job.escrow, 1 ether);
        assertEq(address(book).balance, 1 ether);
        assertEq(book.jobOf(2).token, address(token));
        assertEq(token.balanceOf(address(book)), 1 ether);
        assertEq(book.jobOf(3).creator, address(0));
    }

    function test_countsWhatArrivesOfATokenThatTakesAFee() public {
        token.become(Oddity.TakesFee);
        JobSpec memory told = specIn(address(token));
        told.reward = 0.9 ether;
        vm.expectEmit(address(book));
        emit IJobBook.JobCreated(1, CREATOR, keccak256(abi.encode(CREATOR, told)), told);
        uint256 id = create(address(token));
        assertEq(book.jobOf(id).escrow, 0.9 ether);
    }

    function test_takesATokenThatAnswersNothing() public {
        token.become(Oddity.AnswersNothing);
        assertEq(book.jobOf(create(address(token))).escrow, 1 ether);
    }

    function test_countsOneTransferOnceThoughTheTokenCallsBack() public {
        Greedy greedy = new Greedy(book);
        token.mint(address(greedy), 10 ether);
        token.become(Oddity.CallsBack);
        uint256 id = greedy.create(specIn(address(token)));
        assertEq(greedy.attempts(), 6);
        assertEq(greedy.successes(), 0);
        assertEq(book.jobCount(), 1);
        assertEq(book.jobOf(id).escrow, 1 ether);
    }

    function refuses(JobSpec memory spec, uint256 value, bytes memory reason) private {
        vm.expectRevert(reason);
        vm.prank(CREATOR);
        book.createJob{value: value}(spec);
    }
}
