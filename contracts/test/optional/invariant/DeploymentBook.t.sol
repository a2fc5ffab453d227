// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {Deployment} from "../../../src/optional/deployments/IDeploymentBook.sol";
import {DeploymentHandler} from "./DeploymentHandler.sol";

/// @notice What holds of what is to run after any sequence of calls by anyone.
contract DeploymentBookInvariants is StdAssertions, StdInvariant {
    DeploymentHandler private handler;

    function setUp() public {
        handler = new DeploymentHandler();
        targetContract(address(handler));
    }

    function invariant_eventsTellAllThatTheBookHolds() public view {
        for (uint256 i = 0; i < 4; ++i) {
            string memory name = handler.names(i);
            Deployment memory held = handler.BOOK().deploymentOf(name);
            assertEq(abi.encode(held), abi.encode(handler.toldOf(name)));
        }
    }

    function invariant_imagesAreByDigest() public view {
        for (uint256 i = 0; i < 4; ++i) {
            string memory image = handler.BOOK().deploymentOf(handler.names(i)).image;
            if (bytes(image).length > 0) assertEq(image, handler.PINNED());
        }
    }

    function invariant_ownerAloneChangesIt() public view {
        assertFalse(handler.othersChangedIt());
    }
}
