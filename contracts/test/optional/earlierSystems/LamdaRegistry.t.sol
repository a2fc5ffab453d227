// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {LamdaRegistry} from "../../../src/optional/earlierSystems/LamdaRegistry.sol";
import {ClusterTest} from "../../support/ClusterTest.sol";

contract LamdaRegistryTest is ClusterTest {
    LamdaRegistry private registry;

    function setUp() public override {
        registry = new LamdaRegistry();
        vm.warp(1_800_000_000);
    }

    function test_refusesAHeartbeatBeforeTheRegistration() public {
        vm.expectRevert(abi.encodeWithSelector(LamdaRegistry.NotRegistered.selector, STRANGER));
        vm.prank(STRANGER);
        registry.sendHeartbeat();
    }

    function test_refusesAGpuThatAClusterWouldRefuse() public {
        bytes4 wrongLength = LamdaRegistry.WrongGpuModelLength.selector;
        vm.expectRevert(abi.encodeWithSelector(wrongLength, 0, 1, 100));
        registerGpu("", 1);
        vm.expectRevert(abi.encodeWithSelector(wrongLength, 101, 1, 100));
        registerGpu(string(new bytes(101)), 1);
        vm.expectRevert(
            abi.encodeWithSelector(LamdaRegistry.VramTooLarge.selector, 2 ** 32, 2 ** 32 - 1)
        );
        registerGpu("T4", 2 ** 32);
    }

    function test_bothSignaturesReplaceOnlyTheSendersRecord() public {
        vm.prank(OWNER);
        registerGpu("A100", 40_960);
        vm.startPrank(STRANGER);
        registerGpu("T4", 1);
        vm.expectEmit();
        emit LamdaRegistry.NodeRegistered(STRANGER, "L4", 23_034);
        (bool succeeded,) = address(registry)
            .call(abi.encodeWithSignature("registerNode(string,uint64)", "L4", 23_034));

        assertTrue(succeeded);
        assertEq(registry.nodeOf(STRANGER).gpuModel, "L4");
        assertEq(registry.nodeOf(STRANGER).vramMb, 23_034);
        assertEq(registry.nodeOf(OWNER).gpuModel, "A100");
    }

    function test_aHeartbeatChangesOnlyTheTime() public {
        registerGpu("T4", 15_360);
        assertEq(registry.nodeOf(address(this)).lastSeen, 1_800_000_000);
        vm.warp(1_800_000_300);
        vm.expectEmit();
        emit LamdaRegistry.NodeHeartbeat(address(this), 1_800_000_300);
        registry.sendHeartbeat();

        assertEq(
            abi.encode(registry.nodeOf(address(this))),
            abi.encode(LamdaRegistry.Node("T4", 15_360, 1_800_000_300))
        );
    }

    function registerGpu(string memory gpuModel, uint256 vramMb) private {
        registry.registerNode(gpuModel, vramMb);
    }
}
