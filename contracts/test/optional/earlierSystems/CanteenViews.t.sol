// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {CanteenFront} from "../../../src/optional/earlierSystems/CanteenFront.sol";
import {
    CanteenViews,
    Change,
    ChangeKind,
    HostReport,
    ImageReport
} from "../../../src/optional/earlierSystems/CanteenViews.sol";
import {ClusterTest} from "../../support/ClusterTest.sol";

contract CanteenViewsTest is ClusterTest {
    CanteenViews private front;

    function setUp() public override {
        super.setUp();
        startCluster(3);
        front = new CanteenFront(nft, address(0), address(this));
    }

    function test_refusesWhoeverIsNotTheReporter() public {
        bytes memory refusal =
            abi.encodeWithSelector(CanteenViews.NotReporter.selector, OWNER, address(this));
        vm.startPrank(OWNER);
        vm.expectRevert(refusal);
        publish(1);
        vm.expectRevert(refusal);
        front.withdraw();
    }

    function test_refusesAContainerOfAnUnlistedImage() public {
        vm.expectRevert(abi.encodeWithSelector(CanteenViews.UnknownImagePosition.selector, 2, 2));
        publish(2);
    }

    function test_containersAreShownOnlyWhileTheReportIsCurrent() public {
        assertNoReport();
        publish(1);
        vm.warp(front.expiresAt() - 1);
        assertEq(front.getImagesCount(), 2);
        vm.warp(1_800_000_000 + 15 minutes);
        assertNoReport();
        publish(1);
        front.withdraw();
        assertNoReport();
    }

    function test_membersFollowTheRosterWithoutAReport() public {
        admitNode(3);
        removeNode(1);

        assertEq(front.getMembersCount(), 3);
        assertEq(front.members(0), host(0));
        assertEq(front.members(1), host(2));
        assertEq(front.members(2), host(3));
    }

    function test_theReporterCannotMakeAHostActive() public {
        publish(1);
        assertTrue(isActive(host(0)));
        assertTrue(isActive(host(2)));
        removeNode(1);
        vm.prank(OWNER);
        nft.revoke(3);

        assertFalse(isActive(host(1)));
        assertFalse(isActive(host(2)));
        assertFalse(isActive("not a wallet"));
    }

    function test_showsTheContainersOfEachMember() public {
        publish(1);

        (string memory image,, bytes memory sealedMemory) = front.getMemberDetails(host(0));
        assertEq(image, "web");
        assertEq(sealedMemory, hex"02ab");
        assertEq(front.getMemberEncryptedMemory(host(0)), hex"02ab");
        assertEq(front.memberContainerCount(keccak256(bytes(host(0)))), 2);
        assertEq(front.memberContainers(keccak256(bytes(host(0))), 1), "db");
        assertEq(front.getMemberImages(host(0))[1], "db");
        assertEq(front.getMemberImages(host(1)).length, 1);
        assertEq(front.memberContainerCount(keccak256(bytes(host(2)))), 0);
    }

    function test_showsTheReplicasOfEachImage() public {
        publish(1);

        assertEq(front.images(1), "db");
        (uint256 replicas, uint256 deployed, bool active) = front.getImageDetails("web");
        assertEq(abi.encode(replicas, deployed, active), abi.encode(3, 2, true));
        (,, active) = front.getImageDetails("other");
        assertFalse(active);
        assertEq(front.pendingDeployments(keccak256("web")), 1);
        assertEq(front.pendingDeployments(keccak256("db")), 0);
        string[] memory hosts = front.getImageHosts("web");
        assertEq(hosts.length, 2);
        assertEq(hosts[0], host(0));
        assertEq(hosts[1], host(1));
    }

    function test_aReportReplacesTheWholeEarlierOne() public {
        publish(1);
        front.publish(new ImageReport[](0), new HostReport[](0), new Change[](0));

        assertEq(front.getImagesCount(), 0);
        assertEq(front.memberContainerCount(keccak256(bytes(host(0)))), 0);
    }

    function test_emitsCanteensEventForEachChange() public {
        Change[] memory changes = new Change[](4);
        changes[0] = Change(ChangeKind.ContainerAssigned, wallets(0), "web", 1);
        changes[1] = Change(ChangeKind.ContainerRemoved, wallets(1), "db", 2);
        changes[2] = Change(ChangeKind.DeploymentQueued, address(0), "db", 3);
        changes[3] = Change(ChangeKind.DeploymentCompleted, address(0), "web", 0);

        vm.expectEmit();
        emit CanteenViews.ContainerAssigned(host(0), "web", 1);
        vm.expectEmit();
        emit CanteenViews.ContainerRemoved(host(1), "db", 2);
        vm.expectEmit();
        emit CanteenViews.DeploymentQueued("db", 3);
        vm.expectEmit();
        emit CanteenViews.DeploymentCompleted("web");
        front.publish(new ImageReport[](0), new HostReport[](0), changes);
    }

    function test_theLastReportIsEmptyAtFirstAndOutlastsItsWithdrawal() public {
        (ImageReport[] memory images, HostReport[] memory hosts) = front.lastReport();
        assertEq(images.length + hosts.length, 0);
        publish(1);
        front.withdraw();

        (images, hosts) = front.lastReport();
        assertEq(images[1].name, "db");
        assertEq(hosts[1].wallet, wallets(1));
    }

    /// @dev Nodes 0 and 1 run "web". Node 0 also runs the image at this position.
    function publish(uint16 position) private {
        ImageReport[] memory images = new ImageReport[](2);
        images[0] = ImageReport("web", 3, 2);
        images[1] = ImageReport("db", 0, 1);
        HostReport[] memory hosts = new HostReport[](2);
        hosts[0] = HostReport(wallets(0), hex"02ab", new uint16[](2));
        hosts[0].containers[1] = position;
        hosts[1] = HostReport(wallets(1), "", new uint16[](1));
        front.publish(images, hosts, new Change[](0));
    }

    function assertNoReport() private {
        bytes memory refusal = "no current report: run `dstack-cluster canteen`";
        vm.expectRevert(refusal);
        front.getImagesCount();
        vm.expectRevert(refusal);
        front.memberContainerCount(0);
    }

    function isActive(string memory name) private view returns (bool active) {
        (, active,) = front.getMemberDetails(name);
    }

    function host(uint256 i) private pure returns (string memory) {
        return Strings.toHexString(wallets(i));
    }
}
