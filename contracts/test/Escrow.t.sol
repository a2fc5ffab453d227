// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {TestBase} from "forge-std/Base.sol";
import {StdAssertions} from "forge-std/StdAssertions.sol";
import {stdError} from "forge-std/StdError.sol";
import {Escrow} from "../../scripts/examples/auction/Escrow.sol";

/// @dev The example's contract. `test/cluster/auction.test.ts` gives `settle` real proofs.
contract EscrowTest is TestBase, StdAssertions {
    Escrow internal escrow = new Escrow(address(0));
    address internal ada = vm.addr(1);
    address internal bob = vm.addr(2);
    address internal seller = vm.addr(3);

    function setUp() public {
        _deposit(ada, 10 ether);
        _deposit(bob, 10 ether);
    }

    function test_OnlyTheHouseMovesDeposits() public {
        vm.startPrank(bob);
        vm.expectRevert(abi.encodeWithSelector(Escrow.NotHouse.selector, bob));
        escrow.pay("vase", ada, bob, 1);
        vm.expectRevert(abi.encodeWithSelector(Escrow.NotHouse.selector, bob));
        escrow.refund(bob, 1);
    }

    function test_AContractCannotDeposit() public {
        (bool isTaken,) = address(escrow).call{value: 1}("");
        assertFalse(isTaken);
    }

    function test_NobodyPaysWithAnotherDeposit() public {
        vm.expectRevert(stdError.arithmeticError);
        escrow.pay("vase", ada, seller, 10 ether + 1);
        vm.expectRevert(stdError.arithmeticError);
        escrow.refund(ada, 10 ether + 1);
    }

    function test_ALotIsPaidOnce() public {
        escrow.pay("vase", ada, seller, 3 ether);
        escrow.pay("vase", ada, seller, 3 ether);
        escrow.refund(ada, 7 ether);
        assertEq(seller.balance, 3 ether);
        assertEq(ada.balance, 7 ether);
        assertEq(escrow.balanceOf(ada), 0);
    }

    function test_ADepositIsReclaimedOnceAndOnlyAfterItsLock() public {
        vm.warp(1 days);
        _deposit(ada, 1 ether);
        uint256 until = escrow.lockedUntil(ada);
        assertEq(until, 31 days);
        vm.warp(until);
        vm.startPrank(ada);
        vm.expectRevert(abi.encodeWithSelector(Escrow.Locked.selector, until));
        escrow.reclaim();
        vm.warp(until + 1);
        vm.expectEmit();
        emit Escrow.Changed(ada, -11 ether, until);
        escrow.reclaim();
        escrow.reclaim();
        assertEq(ada.balance, 11 ether);
    }

    function _deposit(address owner, uint256 amount) private {
        vm.deal(owner, amount);
        vm.prank(owner, owner);
        (bool isTaken,) = address(escrow).call{value: amount}("");
        assertTrue(isTaken);
    }
}
