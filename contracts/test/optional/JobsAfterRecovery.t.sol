// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../../src/interfaces/ICheckpoints.sol";
import {IMandates} from "../../src/interfaces/IMandates.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

/// @notice How a recovery affects the job book. Nodes 0 to 2 are the abandoned members.
contract JobsAfterRecoveryTest is JobBookTest {
    function test_anEarlierJobIsSettledOnlyByTheNewCluster() public {
        uint256 id = create(address(0));
        Proof memory proof = proofFor(id, confirmed(WORKER));
        declareRecovery(1);
        vm.expectRevert(IMandates.NotStarted.selector);
        settle(id, WORKER, proof);
        mintAndRegister(3);
        vm.expectPartialRevert(ICheckpoints.StaleBeginning.selector);
        settle(id, WORKER, proof);

        signInNewLog(proof);
        settle(id, WORKER, proof);
        assertEq(WORKER.balance, 1 ether);
    }
}
