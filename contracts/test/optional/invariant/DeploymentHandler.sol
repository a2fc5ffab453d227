// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {CommonBase} from "forge-std/Base.sol";
import {Vm} from "forge-std/Vm.sol";
import {DeploymentBook} from "../../../src/optional/deployments/DeploymentBook.sol";
import {Deployment, IDeploymentBook} from "../../../src/optional/deployments/IDeploymentBook.sol";

/// @notice Drives a deployment book through random calls by its owner and by others, and keeps what its
/// events tell, as the cluster does. No action reverts: what the contract refuses is forgotten.
contract DeploymentHandler is CommonBase {
    string public constant PINNED =
        "shop@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945";

    DeploymentBook public immutable BOOK = new DeploymentBook(address(this));
    /// The last one is none.
    string[4] public names = ["a", "shop", "shop-2", "Shop"];
    bool public othersChangedIt;
    mapping(string name => Deployment) private _told;

    function doDeploy(
        uint256 name,
        uint16 replicas,
        bool pinned,
        string calldata spec,
        bool byOwner
    ) external {
        string memory image = pinned ? PINNED : "shop:latest";
        attempt(abi.encodeCall(BOOK.deploy, (names[name % 4], image, replicas, spec)), byOwner);
    }

    function doSetReplicas(uint256 name, uint16 replicas, bool byOwner) external {
        attempt(abi.encodeCall(BOOK.setReplicas, (names[name % 4], replicas)), byOwner);
    }

    function doRemove(uint256 name, bool byOwner) external {
        attempt(abi.encodeCall(BOOK.remove, (names[name % 4])), byOwner);
    }

    /// @notice What follows from the events alone.
    function toldOf(string calldata name) external view returns (Deployment memory) {
        return _told[name];
    }

    function attempt(bytes memory call, bool byOwner) private {
        vm.recordLogs();
        if (!byOwner) vm.prank(address(0xBAD));
        (bool done,) = address(BOOK).call(call);
        if (done && !byOwner) othersChangedIt = true;
        Vm.Log[] memory logs = vm.getRecordedLogs();
        for (uint256 i = 0; i < logs.length; ++i) {
            take(logs[i].topics[0], logs[i].data);
        }
    }

    function take(bytes32 topic, bytes memory data) private {
        if (topic == IDeploymentBook.ImageDeployment.selector) {
            (string memory name, string memory image, uint16 replicas, string memory spec) =
                abi.decode(data, (string, string, uint16, string));
            _told[name] = Deployment(image, replicas, spec);
        } else if (topic == IDeploymentBook.ReplicasChanged.selector) {
            (string memory name, uint16 replicas) = abi.decode(data, (string, uint16));
            _told[name].replicas = replicas;
        } else if (topic == IDeploymentBook.ImageRemoved.selector) {
            delete _told[abi.decode(data, (string))];
        }
    }
}
