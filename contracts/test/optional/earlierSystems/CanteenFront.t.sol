// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {SafeCast} from "@openzeppelin/contracts/utils/math/SafeCast.sol";
import {DeploymentBook} from "../../../src/optional/deployments/DeploymentBook.sol";
import {CanteenFront} from "../../../src/optional/earlierSystems/CanteenFront.sol";
import {Deployment, IDeploymentBook} from "../../../src/optional/deployments/IDeploymentBook.sol";
import {ClusterTest} from "../../support/ClusterTest.sol";

contract CanteenFrontTest is ClusterTest {
    string private constant IMAGE =
        "shop@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945";

    DeploymentBook private book;
    CanteenFront private front;

    /// @dev `STRANGER` is the reporter.
    function setUp() public override {
        book = new DeploymentBook(OWNER);
        front = new CanteenFront(nft, address(book), STRANGER);
        vm.startPrank(OWNER);
    }

    function test_refusesToWriteUntilTheBookIsLent() public {
        expectNotOwner(OWNER, address(0));
        front.addImage(IMAGE, 1);
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        front.acceptBook();
    }

    function test_refusesWhoeverHasNotLentTheBook() public {
        book.transferOwnership(address(front));
        vm.startPrank(STRANGER);
        expectNotOwner(STRANGER, OWNER);
        front.acceptBook();
        vm.startPrank(OWNER);
        front.acceptBook();

        vm.startPrank(STRANGER);
        expectNotOwner(STRANGER, address(front));
        front.acceptBook();
        expectNotOwner(STRANGER, OWNER);
        front.addImage(IMAGE, 1);
        expectNotOwner(STRANGER, OWNER);
        front.addPortForImage(IMAGE, 80, 8080);
        expectNotOwner(STRANGER, OWNER);
        front.removeImage(IMAGE);
        expectNotOwner(STRANGER, OWNER);
        front.returnBook();
    }

    function test_refusesTagsAndNumbersOutOfRange() public {
        lendBook();
        vm.expectPartialRevert(IDeploymentBook.ImageNotByDigest.selector);
        front.addImage("nginx:latest", 1);
        vm.expectPartialRevert(SafeCast.SafeCastOverflowedUintDowncast.selector);
        front.addImage(IMAGE, 65_536);
        vm.expectPartialRevert(CanteenFront.PortOutOfRange.selector);
        front.addPortForImage(IMAGE, 0, 80);
        vm.expectPartialRevert(CanteenFront.PortOutOfRange.selector);
        front.addPortForImage(IMAGE, 80, 65_536);
        for (uint256 port = 1; port <= 16; ++port) {
            front.addPortForImage(IMAGE, port, port);
        }
        vm.expectPartialRevert(CanteenFront.TooManyPorts.selector);
        front.addPortForImage(IMAGE, 17, 17);
    }

    function test_imagesAndPortsReachTheBookInEitherOrder() public {
        lendBook();
        front.addPortForImage(IMAGE, 80, 8080);
        assertEq(deployment().image, "");
        front.addImage(IMAGE, 2);
        front.addPortForImage(IMAGE, 443, 8443);

        assertEq(deployment().image, IMAGE);
        assertEq(deployment().replicas, 2);
        assertEq(
            deployment().spec,
            '{"ports":[{"port":80,"published":8080},{"port":443,"published":8443}]}'
        );
        assertEq(front.getPortsForImage(IMAGE)[1][1], 8443);
    }

    function test_removingAnImageRemovesItsDeploymentAndPorts() public {
        lendBook();
        front.addImage(IMAGE, 2);
        front.addPortForImage(IMAGE, 80, 8080);
        front.removeImage(IMAGE);

        assertEq(deployment().image, "");
        assertEq(front.getPortsForImage(IMAGE).length, 0);
    }

    function test_theOwnerCanTakeTheBookBack() public {
        lendBook();
        front.returnBook();
        book.acceptOwnership();

        assertEq(book.owner(), OWNER);
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        front.addImage(IMAGE, 1);
    }

    function lendBook() private {
        book.transferOwnership(address(front));
        front.acceptBook();
    }

    function deployment() private view returns (Deployment memory) {
        return book.deploymentOf(front.deploymentName(IMAGE));
    }

    function expectNotOwner(address sender, address owner) private {
        vm.expectRevert(abi.encodeWithSelector(CanteenFront.NotOwner.selector, sender, owner));
    }
}
