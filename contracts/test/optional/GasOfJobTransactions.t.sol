// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {JobBookTest} from "./support/JobBookTest.sol";

/// @notice What users pay for a job in a cluster of three.
/// The limit is the cost of the first release with jobs. `setUp` leaves all storage cold.
contract GasOfJobTransactionsTest is JobBookTest {
    bytes private creation;
    bytes private settlement;

    function setUp() public override {
        super.setUp();
        creation = abi.encodeCall(book.createJob, (specIn(address(0))));
        uint256 id = create(address(0));
        Proof memory proof = proofFor(id, confirmed(WORKER));
        settlement = abi.encodeCall(
            book.settle,
            (id, WORKER, proof.held, proof.path, proof.checkpoint, proof.signers, proof.signatures)
        );
    }

    function test_aJobsLifeCostsNoMoreThanItDid() public {
        uint256 settling = transactionGas(STRANGER, address(book), 0, settlement);
        vm.cool(address(book));
        assertLe(settling + transactionGas(CREATOR, address(book), 1 ether, creation), 358_000);
    }
}
