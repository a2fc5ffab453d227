// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {INodeAccess} from "../src/interfaces/INodeAccess.sol";
import {IRegistrationPolicy} from "../src/interfaces/IRegistrationPolicy.sol";
import {KeyProof, NodeStanding} from "../src/interfaces/MembershipTypes.sol";
import {KmsSignatureChain} from "../src/libraries/KmsSignatureChain.sol";
import {ClusterTest} from "./support/ClusterTest.sol";
import {Dstack} from "./support/Dstack.sol";

/// @notice The owner adds and removes KMS roots while the cluster runs.
contract KmsRootsTest is ClusterTest {
    uint256 private constant NEW_KEY = uint256(keccak256("the next root"));

    function test_addAndRemove_areForTheOwner() public {
        bytes memory reason =
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, STRANGER);
        vm.startPrank(STRANGER);
        vm.expectRevert(reason);
        nft.addKmsRoot(STRANGER);
        vm.expectRevert(reason);
        nft.removeKmsRoot(vm.addr(KMS_KEY));
    }

    function test_add_refusesZeroRepeatsAndANinthRoot() public {
        vm.startPrank(OWNER);
        vm.expectRevert(INodeAccess.ZeroAddress.selector);
        nft.addKmsRoot(address(0));
        vm.expectPartialRevert(IRegistrationPolicy.KmsRootAlreadyAllowed.selector);
        nft.addKmsRoot(vm.addr(KMS_KEY));
        for (uint160 i = 1; i < 8; ++i) {
            nft.addKmsRoot(address(i));
        }
        vm.expectRevert(abi.encodeWithSelector(IRegistrationPolicy.TooManyKmsRoots.selector, 8));
        nft.addKmsRoot(address(8));
    }

    function test_remove_refusesAnUnknownRootAndTheLastOne() public {
        vm.startPrank(OWNER);
        vm.expectPartialRevert(IRegistrationPolicy.KmsRootNotAllowed.selector);
        nft.removeKmsRoot(STRANGER);
        vm.expectRevert(IRegistrationPolicy.LastKmsRoot.selector);
        nft.removeKmsRoot(vm.addr(KMS_KEY));
    }

    function test_register_acceptsExactlyTheAllowedRoots() public {
        startCluster(3);
        uint256 tokenId = mintTo(wallets(3));
        KeyProof memory proof = Dstack.proof(
            NEW_KEY, NEW_KEY, keyOf(3), address(nft), Dstack.purposeOf(instanceOf(3))
        );
        expectRefusal(3, tokenId, proof);

        vm.prank(OWNER);
        nft.addKmsRoot(vm.addr(NEW_KEY));
        vm.prank(wallets(3));
        nft.register(tokenId, recordOf(3), proof);
        assertStanding(3, NodeStanding.Pending);
        mintAndRegister(4);

        vm.prank(OWNER);
        nft.removeKmsRoot(vm.addr(KMS_KEY));
        expectRefusal(5, mintTo(wallets(5)), proofOf(5));
    }

    function test_remove_keepsTheOrderAndCountsChangesOfTheOldestRoot() public {
        startCluster(3);
        vm.startPrank(OWNER);
        for (uint160 i = 1; i <= 3; ++i) {
            nft.addKmsRoot(address(i));
        }
        nft.removeKmsRoot(address(1));
        assertRoots(vm.addr(KMS_KEY), 3, 0);

        vm.expectEmit(address(nft));
        emit IRegistrationPolicy.KmsRootSet(address(2));
        nft.removeKmsRoot(vm.addr(KMS_KEY));
        assertRoots(address(2), 2, 1);
    }

    function test_changesBeforeTheStartAreNoGeneration() public {
        vm.startPrank(OWNER);
        nft.addKmsRoot(address(1));
        nft.removeKmsRoot(vm.addr(KMS_KEY));
        assertRoots(address(1), 1, 0);

        nft.addKmsRoot(address(2));
        nft.setKmsRoot(address(3));
        assertRoots(address(3), 1, 0);
    }

    function expectRefusal(uint256 i, uint256 tokenId, KeyProof memory proof) private {
        vm.prank(wallets(i));
        vm.expectPartialRevert(KmsSignatureChain.InvalidKmsSignature.selector);
        nft.register(tokenId, recordOf(i), proof);
    }

    function assertRoots(address oldest, uint256 count, uint64 generation) private view {
        (address[] memory roots, uint64 actualGeneration) = nft.kmsRoots();
        assertEq(nft.kmsRoot(), oldest);
        assertEq(roots[0], oldest);
        assertEq(roots.length, count);
        assertEq(actualGeneration, generation);
    }
}
