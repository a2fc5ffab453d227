// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {JobBookTest} from "./optional/support/JobBookTest.sol";

/// @notice What users pay in a cluster of three: execution, calldata and the transaction's 21,000.
/// The limits are the costs of the first release with jobs. `setUp` leaves all storage cold.
contract GasOfTransactionsTest is JobBookTest {
    bytes private failover;
    bytes private registration;
    bytes private creation;
    bytes private settlement;

    function setUp() public override {
        super.setUp();
        uint64 deadline = 1_800_000_000;
        bytes memory votes = signatures(2, nobody(), noConfidenceDigest(1, 1, deadline));
        failover = abi.encodeCall(nft.submitNoConfidence, (1, 1, deadline, 3, votes));
        registration = abi.encodeCall(nft.register, (mintTo(wallets(3)), recordOf(3), proofOf(3)));
        creation = abi.encodeCall(book.createJob, (specIn(address(0))));
        uint256 id = create(address(0));
        Proof memory proof = proofFor(id, confirmed(WORKER));
        settlement = abi.encodeCall(
            book.settle,
            (id, WORKER, proof.held, proof.path, proof.checkpoint, proof.signers, proof.signatures)
        );
    }

    function test_aFailoverCostsNoMoreThanItDid() public {
        assertLe(cost(STRANGER, address(nft), 0, failover), 52_300);
    }

    function test_aRegistrationCostsNoMoreThanItDid() public {
        assertLe(cost(wallets(3), address(nft), 0, registration), 347_000);
    }

    function test_aJobsLifeCostsNoMoreThanItDid() public {
        uint256 settling = cost(STRANGER, address(book), 0, settlement);
        vm.cool(address(book));
        assertLe(settling + cost(CREATOR, address(book), 1 ether, creation), 358_000);
    }

    function cost(address from, address to, uint256 value, bytes memory data)
        private
        returns (uint256 gas)
    {
        vm.prank(from);
        (bool isDone,) = to.call{value: value}(data);
        gas = 21_000 + vm.lastCallGas().gasTotalUsed;
        assertTrue(isDone);
        for (uint256 i = 0; i < data.length; ++i) {
            gas += data[i] == 0 ? 4 : 16;
        }
        emit log_named_uint("gas", gas);
    }
}
