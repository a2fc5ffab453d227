// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice What users pay in a cluster of three: execution, calldata and the transaction's 21,000.
/// The limits are the costs of the first release with jobs. `setUp` leaves all storage cold.
contract GasOfTransactionsTest is ClusterTest {
    bytes private failover;
    bytes private registration;

    function setUp() public override {
        super.setUp();
        startCluster(3);
        uint64 deadline = 1_800_000_000;
        bytes memory votes = signatures(2, nobody(), noConfidenceDigest(1, 1, deadline));
        failover = abi.encodeCall(nft.submitNoConfidence, (1, 1, deadline, 3, votes));
        registration = abi.encodeCall(nft.register, (mintTo(wallets(3)), recordOf(3), proofOf(3)));
    }

    function test_aFailoverCostsNoMoreThanItDid() public {
        assertLe(transactionGas(STRANGER, address(nft), 0, failover), 52_300);
    }

    function test_aRegistrationCostsNoMoreThanItDid() public {
        assertLe(transactionGas(wallets(3), address(nft), 0, registration), 347_000);
    }
}
