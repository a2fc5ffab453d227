// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../../src/interfaces/ICheckpoints.sol";
import {IDstackMembershipNFT} from "../../src/interfaces/IDstackMembershipNFT.sol";
import {IJobBook, JobSpec} from "../../src/optional/jobs/IJobBook.sol";
import {JobBook} from "../../src/optional/jobs/JobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";
import {Refusing} from "./support/Tokens.sol";

contract SettleJobTest is JobBookTest {
    uint256 private id;

    function setUp() public override {
        super.setUp();
        id = create(address(0));
    }

    function test_refusesTheLeadersSignatureAlone() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        proof.signers = 1;
        proof.signatures = sign(0, checkpointDigest(proof.checkpoint));
        refuses(proof, abi.encodeWithSelector(ICheckpoints.QuorumNotReached.selector, 1, 2));

        // Nor does it help the leader to stand in for the others.
        proof.signers = 3;
        proof.signatures = bytes.concat(proof.signatures, proof.signatures);
        refuses(proof, abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 1));
    }

    function test_refusesAStateThatNobodyCertified() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        // What the members did sign is a state in which the job is somebody else's.
        Proof memory other = proofFor(id, confirmed(STRANGER));
        proof.signatures = other.signatures;
        refuses(proof, abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 0));

        proof.checkpoint = other.checkpoint;
        refuses(proof, abi.encodeWithSelector(IJobBook.NotInState.selector, id));
    }

    function test_refusesAnotherClustersCertificate() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        // Its members have the same keys and boots, and it began in the same way.
        bytes32 signed = typedDigestFor(block.chainid, STRANGER, checkpointHash(proof.checkpoint));
        proof.signatures = signatures(3, nobody(), signed);
        refuses(proof, abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 0));

        IDstackMembershipNFT ours = nft;
        startCluster(4);
        Proof memory others = proofFor(id, confirmed(WORKER));
        bytes32 beginning = others.checkpoint.beginning;
        nft = ours;
        refuses(
            others,
            abi.encodeWithSelector(
                ICheckpoints.StaleBeginning.selector, beginning, newestBeginning()
            )
        );
    }

    function test_refusesWhatAnotherBookOrAnotherJobsKeyHolds() public {
        JobBook other = new JobBook(book.VERIFIER());
        Proof memory proof =
            proofThat(keyFor(address(other), id, book.jobOf(id).funding), confirmed(WORKER));
        refuses(proof, abi.encodeWithSelector(IJobBook.NotInState.selector, id));

        create(address(0));
        proof = proofFor(id + 1, confirmed(WORKER));
        refuses(proof, abi.encodeWithSelector(IJobBook.NotInState.selector, id));
        settle(id + 1, WORKER, proof);
    }

    function test_refusesAnotherOutcomeThanTheClusters() public {
        string[5] memory outcomes = [
            confirmed(STRANGER),
            refunded(),
            string.concat(confirmed(WORKER), " "),
            string.concat('{"outcome":"confirmed","worker":"', vm.toString(WORKER), '"}'),
            ""
        ];
        for (uint256 i = 0; i < outcomes.length; ++i) {
            refuses(
                proofFor(id, outcomes[i]),
                abi.encodeWithSelector(
                    IJobBook.WrongOutcome.selector, outcomes[i], confirmed(WORKER)
                )
            );
        }
        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.WrongOutcome.selector, confirmed(WORKER), refunded())
        );
        settle(id, address(0), proof);
    }

    function test_refusesAnotherWorkerThanTheOneAskedFor() public {
        JobSpec memory spec = specIn(address(0));
        spec.provider = STRANGER;
        id = createAs(spec);
        refuses(
            proofFor(id, confirmed(WORKER)),
            abi.encodeWithSelector(IJobBook.NotProvider.selector, WORKER, STRANGER)
        );
        settle(id, STRANGER, proofFor(id, confirmed(STRANGER)));
        assertEq(STRANGER.balance, 1 ether);

        id = createAs(spec);
        uint256 before = CREATOR.balance;
        settle(id, address(0), proofFor(id, refunded()));
        assertEq(CREATOR.balance, before + 1 ether);
    }

    function test_refusesAJobThatIsNone() public {
        Proof memory proof = proofFor(2, confirmed(WORKER));
        vm.expectRevert(abi.encodeWithSelector(IJobBook.UnknownJob.selector, 2));
        settle(2, WORKER, proof);
    }

    function test_refusesASecondTimeWhateverTheFirstWas() public {
        uint256 before = CREATOR.balance;
        bytes memory closed = abi.encodeWithSelector(IJobBook.JobClosed.selector, id);
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        refuses(proofFor(id, confirmed(WORKER)), closed);

        id = create(address(0));
        closed = abi.encodeWithSelector(IJobBook.JobClosed.selector, id);
        settle(id, address(0), proofFor(id, refunded()));
        refuses(proofFor(id, confirmed(WORKER)), closed);

        id = create(address(0));
        closed = abi.encodeWithSelector(IJobBook.JobClosed.selector, id);
        vm.warp(book.jobOf(id).expiresAt + 1);
        book.expire(id);
        refuses(proofFor(id, confirmed(WORKER)), closed);
        assertEq(WORKER.balance, 1 ether);
        assertEq(CREATOR.balance, before);
    }

    function test_paysTheWorkerAtOnceWhoeverBringsTheProof() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.expectEmit(address(book));
        emit IJobBook.JobPaid(id, WORKER, address(0), 1 ether);
        vm.expectEmit(address(book));
        emit IJobBook.Claimed(address(0), WORKER, 1 ether);
        settle(id, WORKER, proof);
        assertEq(WORKER.balance, 1 ether);
        assertEq(book.creditOf(address(0), WORKER), 0);
        assertEq(book.jobOf(id).escrow, 0);
    }

    function test_keepsTokensAndWhatAWorkerRefusesAsACredit() public {
        address refusing = address(new Refusing());
        settle(id, refusing, proofFor(id, confirmed(refusing)));
        assertEq(book.creditOf(address(0), refusing), 1 ether);
        id = create(address(token));
        settle(id, WORKER, proofFor(id, confirmed(WORKER)));
        assertEq(book.creditOf(address(token), WORKER), 1 ether);
    }

    function test_sharesTheRewardWhereTheClusterSaysSo() public {
        vm.prank(OWNER);
        book.setFee(1000, OWNER);
        id = create(address(0));
        uint256 before = CREATOR.balance;
        Proof memory proof = proofFor(id, halved(WORKER));
        vm.expectRevert(
            abi.encodeWithSelector(IJobBook.WrongOutcome.selector, halved(WORKER), refunded())
        );
        settle(id, address(0), proof);
        vm.expectEmit(address(book));
        emit IJobBook.JobPaid(id, WORKER, address(0), 0.45 ether);
        vm.expectEmit(address(book));
        emit IJobBook.JobRefunded(id, CREATOR, address(0), 0.5 ether);
        settle(id, WORKER, proof);
        assertEq(WORKER.balance, 0.45 ether);
        assertEq(CREATOR.balance, before + 0.5 ether);
        assertEq(OWNER.balance, 0.05 ether);
        assertEq(address(book).balance, 1 ether);
    }

    function test_sharesAnOddUnitInTheWorkersFavour() public {
        JobSpec memory spec = specIn(address(token));
        spec.reward = 3;
        id = createAs(spec);
        settle(id, WORKER, proofFor(id, halved(WORKER)));
        assertEq(book.creditOf(address(token), WORKER), 2);
        assertEq(book.creditOf(address(token), CREATOR), 1);
    }

    function test_refundsTheCreatorWhereTheClusterSaysSo() public {
        id = create(address(token));
        Proof memory proof = proofFor(id, refunded());
        vm.expectEmit(address(book));
        emit IJobBook.JobRefunded(id, CREATOR, address(token), 1 ether);
        settle(id, address(0), proof);
        assertEq(book.creditOf(address(token), CREATOR), 1 ether);
    }

    function test_paysAConfirmedJobThatNobodyHasExpiredYet() public {
        Proof memory proof = proofFor(id, confirmed(WORKER));
        vm.warp(book.jobOf(id).expiresAt + 30 days);
        settle(id, WORKER, proof);
        assertEq(WORKER.balance, 1 ether);
    }

    function test_refusesWhatWasDecidedOfAJobThatTheChainTookBack() public {
        uint256 before = vm.snapshotState();
        JobSpec memory spec = specIn(address(0));
        spec.reward = 2 ether;
        uint256 first = createAs(spec);
        Proof memory proof = proofFor(first, confirmed(WORKER));
        vm.revertToState(before);
        id = create(address(0));
        assertEq(id, first);
        refuses(proof, abi.encodeWithSelector(IJobBook.NotInState.selector, id));
    }

    function test_namesTheKeyThatItBelieves() public view {
        bytes32 funding = keccak256(abi.encode(CREATOR, specIn(address(0))));
        assertEq(book.settlementKey(id), keyFor(address(book), id, funding));
    }

    /// This is why a timelock should own the membership contract: its owner decides which code may join.
    function test_theMembershipContractsOwnerTakesARewardOnlyWithAQuorumOfItsOwnNodes() public {
        for (uint256 i = 3; i < 7; ++i) {
            admitNode(i);
        }
        Proof memory proof = proofFor(id, confirmed(OWNER));
        bytes32 digest = checkpointDigest(proof.checkpoint);
        (proof.signers, proof.signatures) =
        (0x38, bytes.concat(sign(3, digest), sign(4, digest), sign(5, digest)));
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.QuorumNotReached.selector, 3, 4));
        settle(id, OWNER, proof);

        (proof.signers, proof.signatures) = (0x78, bytes.concat(proof.signatures, sign(6, digest)));
        settle(id, OWNER, proof);
        assertEq(earnedBy(OWNER, address(0)), 1 ether);
    }

    /// @dev For WORKER.
    function refuses(Proof memory proof, bytes memory reason) private {
        vm.expectRevert(reason);
        settle(id, WORKER, proof);
        assertEq(earnedBy(STRANGER, address(0)), 0);
    }
}
