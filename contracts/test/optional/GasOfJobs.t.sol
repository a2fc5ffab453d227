// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {JobSpec} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

/// @notice What the calls of a job cost in a cluster of three whose store has a million keys, measured
/// as those of `GasTest`.
contract GasOfJobsTest is JobBookTest {
    uint256 private constant SETTLE_GAS_MAX = 164_000;

    JobSpec private spec;
    uint256 private id;
    bytes private proof;
    /// A job that pays a fee to the stakers.
    uint256 private paying;
    bytes private proofOfPaying;

    function setUp() public override {
        super.setUp();
        spec = specIn(address(0));
        id = create(address(0));
        proof = abi.encode(proofFor(id, confirmed(WORKER)));
        address staking = address(newStaking());
        vm.prank(OWNER);
        book.setFee(100, staking);
        paying = create(address(0));
        proofOfPaying = abi.encode(proofFor(paying, confirmed(WORKER)));
        // A worker that refuses coins can claim them later.
        uint256 earlier = create(address(0));
        vm.etch(STRANGER, hex"fe");
        settle(earlier, STRANGER, proofFor(earlier, confirmed(STRANGER)));
        vm.etch(STRANGER, "");
    }

    function test_createJob() public {
        createAs(spec);
        vm.snapshotGasLastCall("gas", "createJob");
    }

    function test_settle() public {
        settle(id, WORKER, abi.decode(proof, (Proof)));
        assertLt(vm.snapshotGasLastCall("gas", "settle, 3 signers"), SETTLE_GAS_MAX);
    }

    function test_settleWithAFeeForStakes() public {
        settle(paying, WORKER, abi.decode(proofOfPaying, (Proof)));
        vm.snapshotGasLastCall("gas", "settle, 3 signers, with a fee for stakes");
    }

    function test_claim() public {
        book.claim(address(0), STRANGER);
        vm.snapshotGasLastCall("gas", "claim");
    }
}
