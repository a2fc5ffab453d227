// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {IColdStarts} from "../src/interfaces/IColdStarts.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {INodeAccess} from "../src/interfaces/INodeAccess.sol";
import {IRegistrationPolicy} from "../src/interfaces/IRegistrationPolicy.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {
    Checkpoint,
    KeyProof,
    NodeRecord,
    NodeStanding
} from "../src/interfaces/MembershipTypes.sol";
import {Dstack} from "./support/Dstack.sol";
import {StateProofTest} from "./support/StateProofTest.sol";

/// @notice How a recovery affects the other functions. Nodes 0 to 2 are the abandoned members.
contract AfterRecoveryTest is StateProofTest {
    function test_aVoidTokenAdmitsNoNode() public {
        uint256 spare = mintTo(wallets(3));
        declareRecovery(1);
        bytes memory reason = abi.encodeWithSelector(INodeAccess.TokenVoid.selector, spare);
        expectRegistrationRefusal(3, spare, reason);
        vm.expectRevert(reason);
        vm.prank(wallets(3));
        nft.assign(spare, STRANGER);

        uint256 fresh = mintTo(wallets(3));
        assertEq(nft.tokenFor(wallets(3)), fresh);
    }

    function test_formerWalletsCannotRegisterWithNewTokens() public {
        removeNode(2);
        declareRecovery(1);
        for (uint256 i = 1; i <= 2; ++i) {
            expectRegistrationRefusal(
                i,
                mintTo(wallets(i)),
                abi.encodeWithSelector(IRoster.WalletAbandoned.selector, wallets(i))
            );
        }
    }

    function test_aFormerInstanceCanRegisterWithANewWallet() public {
        declareRecovery(1);
        NodeRecord memory record = recordOf(0);
        KeyProof memory proof = Dstack.proof(
            KMS_KEY, APP_KEY, keyOf(3), address(nft), Dstack.purposeOf(instanceOf(0))
        );
        uint256 tokenId = mintTo(wallets(3));
        vm.prank(wallets(3));
        nft.register(tokenId, record, proof);
        assertStanding(3, NodeStanding.Active);
    }

    function test_theGenesisIsAColdStartInTheNextMandate() public {
        coldStart("boots");
        recoverWith(3, 2);
        assertMandate(3, 3);
        assertEq(nft.cluster().coldMandate, 3);
        assertEq(nft.cluster().beginnings.length, 1);
        assertEq(
            newestBeginning(),
            sha256(abi.encodePacked(bytes32(0), uint64(3), bootKeyOf(3), bootKeyOf(4)))
        );
    }

    function test_theKmsRootAndTheAppIdStayFixed() public {
        declareRecovery(1);
        vm.startPrank(OWNER);
        vm.expectRevert(IRegistrationPolicy.AlreadyStarted.selector);
        nft.setKmsRoot(STRANGER);
        vm.expectRevert(IRegistrationPolicy.AlreadyStarted.selector);
        nft.setAppId(STRANGER);
    }

    function test_theKmsGenerationCountsBeforeTheNewGenesis() public {
        declareRecovery(1);
        vm.startPrank(OWNER);
        nft.addKmsRoot(STRANGER);
        nft.removeKmsRoot(vm.addr(KMS_KEY));
        nft.setAppEpochs(1, 1);
        (, uint64 generation) = nft.kmsRoots();
        assertEq(generation, 2);
    }

    function test_earlierVotesCertificatesAndPermitsDoNotCount() public {
        vm.prank(wallets(1));
        nft.castVote(1, 2, true);
        vm.prank(OWNER);
        nft.permitColdStart(4);
        bytes memory votes = signatures(2, nobody(), noConfidenceDigest(1, 4, type(uint64).max));
        recoverWith(3, 2);

        assertEq(nft.votersOf(nft.mandate()), 0);
        assertEq(nft.coldStartPermit(), 0);
        assertEq(nft.excusedFormerMembers().length, 0);
        vm.expectRevert(abi.encodeWithSelector(IMandates.StaleMandate.selector, 1, 2));
        nft.submitNoConfidence(1, 4, type(uint64).max, 3, votes);
    }

    function test_anAbandonedLogIsNeitherContinuedNorAnchored() public {
        bytes32 abandoned = newestBeginning();
        recoverWith(3, 1);
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.UnknownBeginning.selector, abandoned));
        vm.prank(wallets(3));
        nft.coldStart(2, coldBootKeys("boots", 1), abandoned);

        bytes32[2] memory names = [abandoned, sha256(abi.encode(newestBeginning(), abandoned))];
        for (uint256 i = 0; i < 2; ++i) {
            Checkpoint memory checkpoint = Checkpoint(names[i], 9, "root", "state");
            bytes memory signature = sign(3, checkpointDigest(checkpoint));
            vm.expectPartialRevert(ICheckpoints.StaleBeginning.selector);
            nft.anchor(checkpoint, 8, signature);
        }
    }

    function test_onlyNewMembersCanBeConvicted() public {
        bytes32 abandoned = newestBeginning();
        recoverWith(3, 1);
        bytes32 newest = newestBeginning();
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.TokenVoid.selector, 1));
        report(0, abandoned);
        report(3, newest);
        assertStanding(3, NodeStanding.Revoked);
    }

    function test_anAbandonedAnchorProvesNothingAndTheNewLogAnchorsFromIndexOne() public {
        Proof memory proof = proofThat("key", "value");
        nft.anchor(proof.checkpoint, proof.signers, proof.signatures);
        recoverWith(3, 1);
        assertFalse(verifier.verifyValue("key", proof.held, proof.path));

        signInNewLog(proof);
        nft.anchor(proof.checkpoint, proof.signers, proof.signatures);
        assertTrue(verifier.verifyValue("key", proof.held, proof.path));
    }

    function report(uint256 i, bytes32 beginning) private {
        Checkpoint memory a = Checkpoint(beginning, 1, "a", 0);
        Checkpoint memory b = Checkpoint(beginning, 1, "b", 0);
        nft.reportEquivocation(a, sign(i, checkpointDigest(a)), b, sign(i, checkpointDigest(b)));
    }

    function expectRegistrationRefusal(uint256 i, uint256 tokenId, bytes memory reason) private {
        assertEq(nft.tokenFor(wallets(i)), 0);
        (NodeRecord memory record, KeyProof memory proof) = (recordOf(i), proofOf(i));
        vm.expectRevert(reason);
        vm.prank(wallets(i));
        nft.register(tokenId, record, proof);
    }
}
