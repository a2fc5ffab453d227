// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {SafeERC20} from "@openzeppelin/contracts/token/ERC20/utils/SafeERC20.sol";
import {Errors} from "@openzeppelin/contracts/utils/Errors.sol";
import {IJobBook} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";
import {Greedy, Oddity, Refusing} from "./support/Tokens.sol";

contract ClaimRewardTest is JobBookTest {
    function test_aClaimWithoutACreditDoesNothing() public {
        earn(address(token), WORKER);
        vm.recordLogs();
        vm.prank(WORKER);
        book.claim(address(0));
        vm.startPrank(STRANGER);
        book.claim(address(token));
        book.claim(address(token), STRANGER);
        book.claimTo(address(token), WORKER, 1 ether);
        assertEq(vm.getRecordedLogs().length, 0);
        assertEq(token.balanceOf(address(book)), 1 ether);
        assertEq(book.creditOf(address(token), WORKER), 1 ether);
    }

    /// Programs for the first job book settle and then claim, because it sent no coins at once.
    function test_aClaimMayFollowASettlementThatSentTheCoins() public {
        uint256 id = create(address(0));
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        book.claim(address(0), WORKER);
        assertEq(WORKER.balance, 1 ether);
    }

    function test_paysAllJobsAtOnceAndOnce() public {
        address[2] memory currencies = [address(0), address(token)];
        for (uint256 i = 0; i < currencies.length; ++i) {
            address currency = currencies[i];
            earn(currency, WORKER);
            earn(currency, WORKER);
            earn(currency, STRANGER);
            vm.expectEmit(address(book));
            emit IJobBook.Claimed(currency, WORKER, 2 ether);
            vm.prank(WORKER);
            book.claim(currency);
            assertEq(balanceOf(currency, WORKER), 2 ether);

            book.claim(currency, WORKER);
            assertEq(balanceOf(currency, WORKER), 2 ether);
        }
    }

    function test_paysTheAccountWhoeverAsks() public {
        earn(address(0), WORKER);
        vm.prank(STRANGER);
        book.claim(address(0), WORKER);
        assertEq(WORKER.balance, 1 ether);
        assertEq(STRANGER.balance, 0);
    }

    function test_harmsNobodyElseWhereAReceiverTakesNothing() public {
        address refusing = address(new Refusing());
        earn(address(0), refusing);
        earn(address(0), WORKER);
        vm.expectRevert(Errors.FailedCall.selector);
        book.claim(address(0), refusing);
        assertEq(book.creditOf(address(0), refusing), 1 ether);
        book.claim(address(0), WORKER);
        assertEq(WORKER.balance, 1 ether);
    }

    function test_paysOnceThoughTheReceiverAsksAgainMeanwhile() public {
        Greedy greedy = new Greedy(book);
        earn(address(0), address(greedy));
        earn(address(0), WORKER);
        book.claim(address(0), address(greedy));
        assertEq(greedy.attempts(), 3);
        assertEq(greedy.successes(), 0);
        assertEq(address(greedy).balance, 1 ether);

        token.become(Oddity.CallsBack);
        earn(address(token), address(greedy));
        earn(address(token), WORKER);
        book.claim(address(token), address(greedy));
        assertEq(greedy.attempts(), 9);
        assertEq(greedy.successes(), 0);
        assertEq(token.balanceOf(address(greedy)), 1 ether);
        assertEq(token.balanceOf(address(book)), 1 ether);
    }

    function test_keepsTheCreditWhereTheTokenAnswersFalse() public {
        earn(address(token), WORKER);
        token.become(Oddity.AnswersFalse);
        vm.expectRevert(
            abi.encodeWithSelector(SafeERC20.SafeERC20FailedOperation.selector, address(token))
        );
        book.claim(address(token), WORKER);
        assertEq(book.creditOf(address(token), WORKER), 1 ether);

        token.become(Oddity.AnswersNothing);
        book.claim(address(token), WORKER);
        assertEq(token.balanceOf(WORKER), 1 ether);
    }

    function test_paysWhatIsLeftOfATokenAndKeepsTheRestAsCredit() public {
        earn(address(token), WORKER);
        token.burn(address(book), 1);
        book.claim(address(token), WORKER);
        assertEq(token.balanceOf(WORKER), 1 ether - 1);
        assertEq(book.creditOf(address(token), WORKER), 1);
        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.NothingToClaim.selector, address(token), WORKER)
        );
        book.claim(address(token), WORKER);

        token.mint(address(book), 5);
        book.claim(address(token), WORKER);
        assertEq(token.balanceOf(WORKER), 1 ether);
    }

    function test_aPartCanBeClaimedOfATokenThatChargesItsSender() public {
        earn(address(token), WORKER);
        token.become(Oddity.ChargesSender);
        vm.prank(WORKER);
        book.claimTo(address(token), WORKER, 0.99 ether);
        assertEq(token.balanceOf(WORKER), 0.99 ether);
        assertEq(book.creditOf(address(token), WORKER), 0.01 ether);
    }

    function test_anAccountCanHaveItsOwnCreditPaidElsewhere() public {
        address refusing = address(new Refusing());
        earn(address(0), refusing);
        vm.prank(STRANGER);
        book.claimTo(address(0), refusing, 1 ether);
        assertEq(book.creditOf(address(0), refusing), 1 ether);
        vm.startPrank(refusing);
        vm.expectRevert(IJobBook.NoReceiver.selector);
        book.claimTo(address(0), address(0), 1 ether);
        book.claimTo(address(0), WORKER, type(uint256).max);
        assertEq(WORKER.balance, 1 ether);
        assertEq(book.creditOf(address(0), refusing), 0);
    }

    /// @dev Coins become a credit where the worker refuses them at first.
    function earn(address currency, address worker) private {
        uint256 id = create(currency);
        bytes memory code = worker.code;
        vm.etch(worker, hex"fe");
        settle(id, worker, proofFor(id, confirmed(worker)));
        vm.etch(worker, code);
    }
}
