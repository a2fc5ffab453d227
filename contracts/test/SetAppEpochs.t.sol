// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IRegistrationPolicy} from "../src/interfaces/IRegistrationPolicy.sol";
import {KeyProof} from "../src/interfaces/MembershipTypes.sol";
import {KmsSignatureChain} from "../src/libraries/KmsSignatureChain.sol";
import {ClusterTest} from "./support/ClusterTest.sol";
import {Dstack} from "./support/Dstack.sol";

/// @notice `setAppEpochs`, and the keys that `register` then accepts.
contract SetAppEpochsTest is ClusterTest {
    function test_refusesAnyoneButTheOwner() public {
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        nft.setAppEpochs(0, 1);
    }

    function test_refusesAnEmptyRangeAndMoreThanEightEpochs() public {
        expectInvalidEpochs(1, 0);
        setEpochs(1, 0);
        expectInvalidEpochs(0, 8);
        setEpochs(0, 8);
        setEpochs(1, 8);
    }

    function test_register_refusesAFutureEpochAnotherRootAndAnotherApp() public {
        setEpochs(0, 1);
        expectRefusal(proofAt(0, 2));

        KeyProof memory proof = proofOf(0);
        proof.kmsSignature = Dstack.epochSignature(APP_KEY, APP_KEY, address(nft), 1);
        expectRefusal(proof);
        proof.kmsSignature = Dstack.epochSignature(KMS_KEY, APP_KEY, STRANGER, 1);
        expectRefusal(proof);
    }

    function test_register_refusesAnOldEpochUntilItIsAllowedAgain() public {
        setEpochs(2, 2);
        expectRefusal(proofOf(0));
        expectRefusal(proofAt(0, 1));

        setEpochs(0, 0);
        registerWith(0, proofOf(0));
    }

    function test_register_acceptsEveryAllowedEpoch() public {
        vm.expectEmit(address(nft));
        emit IRegistrationPolicy.AppEpochsSet(0, 2);
        setEpochs(0, 2);
        (uint32 oldest, uint32 current) = nft.appEpochs();
        assertEq(abi.encode(oldest, current, nft.currentAppEpoch()), abi.encode(0, 2, 2));

        registerWith(0, proofOf(0));
        registerWith(1, proofAt(1, 1));
        registerWith(2, proofAt(2, 2));
        assertMandate(1, 0);
    }

    function test_countsAGenerationWhenTheOldestEpochChangesAfterTheStart() public {
        setEpochs(1, 1);
        setEpochs(0, 0);
        startCluster(3);
        setEpochs(0, 1);
        assertGeneration(0);

        setEpochs(1, 1);
        assertGeneration(1);
    }

    function setEpochs(uint32 oldest, uint32 current) private {
        vm.prank(OWNER);
        nft.setAppEpochs(oldest, current);
    }

    function proofAt(uint256 i, uint32 epoch) private returns (KeyProof memory proof) {
        proof = proofOf(i);
        proof.kmsSignature = Dstack.epochSignature(KMS_KEY, APP_KEY, address(nft), epoch);
    }

    function registerWith(uint256 i, KeyProof memory proof) private {
        uint256 tokenId = mintTo(wallets(i));
        vm.prank(wallets(i));
        nft.register(tokenId, recordOf(i), proof);
    }

    function expectRefusal(KeyProof memory proof) private {
        uint256 tokenId = mintTo(wallets(0));
        vm.prank(wallets(0));
        vm.expectPartialRevert(KmsSignatureChain.InvalidKmsSignature.selector);
        nft.register(tokenId, recordOf(0), proof);
    }

    function expectInvalidEpochs(uint32 oldest, uint32 current) private {
        vm.expectRevert(
            abi.encodeWithSelector(IRegistrationPolicy.InvalidAppEpochs.selector, oldest, current)
        );
    }

    function assertGeneration(uint64 expected) private view {
        (, uint64 generation) = nft.kmsRoots();
        assertEq(generation, expected);
    }
}
