// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Workloads} from "../src/Workloads.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract WorkloadsTest is ClusterTest {
    address private constant APP = address(0xA1);
    bytes32 private constant CODE = bytes32(uint256(0xC0));

    Workloads private workloads;

    function setUp() public override {
        super.setUp();
        workloads = new Workloads();
    }

    function test_refusesWhoeverIsNotTheOwnerOfThatCluster() public {
        address other = address(deploy(configuration(3, 256)));
        vm.expectRevert(abi.encodeWithSelector(Workloads.NotOwner.selector, STRANGER, OWNER));
        vm.prank(STRANGER);
        workloads.allow(other, APP, CODE, "shop");

        allow(APP, CODE, "shop");
        vm.expectRevert(abi.encodeWithSelector(Workloads.NotOwner.selector, STRANGER, OWNER));
        vm.prank(STRANGER);
        workloads.disallow(address(nft), APP, CODE);
        assertEq(workloads.workloadsOf(other).length, 0);
    }

    function test_refusesMoreThanNodesRead() public {
        for (uint256 i = 0; i < workloads.WORKLOADS_MAX(); ++i) {
            allow(APP, bytes32(i), "shop");
        }
        uint256 most = workloads.WORKLOADS_MAX();
        vm.expectRevert(abi.encodeWithSelector(Workloads.TooManyWorkloads.selector, most));
        vm.prank(OWNER);
        workloads.allow(address(nft), APP, CODE, "shop");
    }

    function test_refusesToDisallowWhatWasNot() public {
        allow(APP, CODE, "shop");
        vm.expectRevert(abi.encodeWithSelector(Workloads.NotAllowed.selector, address(0xA2), CODE));
        vm.prank(OWNER);
        workloads.disallow(address(nft), address(0xA2), CODE);
    }

    function test_takesAllRolesFromOneWorkloadAndNoneFromOthers() public {
        allow(APP, CODE, "shop");
        allow(address(0xA2), CODE, "shop");
        allow(APP, CODE, "audit");
        allow(APP, CODE, "stock");
        vm.prank(OWNER);
        workloads.disallow(address(nft), APP, CODE);

        Workloads.Workload[] memory left = workloads.workloadsOf(address(nft));
        assertEq(left.length, 1);
        assertEq(left[0].appId, address(0xA2));
        assertEq(left[0].composeHash, CODE);
        assertEq(left[0].role, "shop");
    }

    function allow(address appId, bytes32 composeHash, string memory role) private {
        vm.prank(OWNER);
        workloads.allow(address(nft), appId, composeHash, role);
    }
}
