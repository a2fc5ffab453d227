// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IJobBook, JobSpec} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

contract AllowTokenTest is JobBookTest {
    function test_refusesWhoeverDoesNotOwnTheMembershipContract() public {
        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.NotMembershipOwner.selector, STRANGER, OWNER)
        );
        vm.prank(STRANGER);
        book.allowToken(address(token), 1);
    }

    function test_refusesAnAddressWithoutAContract() public {
        vm.expectRevert(abi.encodeWithSelector(IJobBook.NotAToken.selector, address(0)));
        vm.prank(OWNER);
        book.allowToken(address(0), 1);
    }

    function test_anAllowedTokenHasASmallestReward() public {
        vm.expectEmit(address(book));
        emit IJobBook.TokenAllowed(address(token), 1 ether + 1);
        vm.prank(OWNER);
        book.allowToken(address(token), 1 ether + 1);

        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.RewardTooSmall.selector, 1 ether, 1 ether + 1)
        );
        create(address(token));
    }

    function test_worthlessTokensBuyAThousandJobsAndKeepNoOtherOut() public {
        JobSpec memory spec = specIn(address(token));
        spec.reward = 1;
        for (uint256 i = 0; i < 1000; ++i) {
            createAs(spec);
        }
        bytes memory refusal =
            abi.encodeWithSelector(IJobBook.TokenNotAllowed.selector, address(token));
        vm.expectRevert(refusal);
        createAs(spec);

        assertEq(create(address(0)), 1001);
        vm.prank(OWNER);
        book.allowToken(address(token), 1 ether);
        assertEq(create(address(token)), 1002);

        vm.prank(OWNER);
        book.allowToken(address(token), 0);
        vm.expectRevert(refusal);
        create(address(token));
    }
}
