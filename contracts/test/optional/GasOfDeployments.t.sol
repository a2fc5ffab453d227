// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {DeploymentBook} from "../../src/optional/deployments/DeploymentBook.sol";
import {ClusterTest} from "../support/ClusterTest.sol";

/// @notice What it costs to have a cluster run something, measured as by `GasTest`.
contract GasOfDeploymentsTest is ClusterTest {
    string private constant IMAGE =
        "ghcr.io/dao/shop@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945";

    DeploymentBook private book;

    function setUp() public override {
        book = new DeploymentBook(OWNER);
        vm.startPrank(OWNER);
        book.deploy("known", IMAGE, 2, '{"ports":[80]}');
    }

    function test_deploy() public {
        book.deploy("shop", IMAGE, 2, '{"ports":[80]}');
        vm.snapshotGasLastCall("gas", "deploy");
    }

    function test_setReplicas() public {
        book.setReplicas("known", 3);
        vm.snapshotGasLastCall("gas", "setReplicas");
    }

    function test_removeDeployment() public {
        book.remove("known");
        vm.snapshotGasLastCall("gas", "remove a deployment");
    }
}
