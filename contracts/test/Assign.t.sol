// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {INodeAccess} from "../src/interfaces/INodeAccess.sol";
import {IERC721Errors} from "@openzeppelin/contracts/interfaces/draft-IERC6093.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract AssignTest is ClusterTest {
    uint256 private tokenId;

    function setUp() public override {
        super.setUp();
        tokenId = mintTo(STRANGER);
    }

    function test_assign_refusesATokenThatDoesNotExist() public {
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(IERC721Errors.ERC721NonexistentToken.selector, 9));
        nft.assign(9, wallets(0));
    }

    function test_assign_isForTheHolder() public {
        vm.prank(wallets(0));
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.NotTokenHolder.selector, 1, wallets(0)));
        nft.assign(tokenId, wallets(0));
    }

    function test_assign_refusesATokenInUse() public {
        assignAndRegister();
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.TokenInUse.selector, tokenId));
        nft.assign(tokenId, wallets(1));
    }

    function test_assign_namesTheWalletThatMayRegister() public {
        vm.expectEmit(address(nft));
        emit INodeAccess.NodeWalletAssigned(tokenId, wallets(0));
        vm.prank(STRANGER);
        nft.assign(tokenId, wallets(0));
        assertEq(nft.nodeWalletOf(tokenId), wallets(0));
        assertEq(nft.tokenFor(wallets(0)), tokenId);
        assertEq(nft.tokenFor(STRANGER), 0);
    }

    function test_assign_toNobodyGivesTheRightBackToTheHolder() public {
        vm.startPrank(STRANGER);
        nft.assign(tokenId, wallets(0));
        nft.assign(tokenId, address(0));
        vm.stopPrank();
        assertEq(nft.nodeWalletOf(tokenId), STRANGER);
        assertEq(nft.tokenFor(STRANGER), tokenId);
        assertEq(nft.tokenFor(wallets(0)), 0);
    }

    function test_assign_refusesARevokedToken() public {
        vm.prank(OWNER);
        nft.revoke(tokenId);
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.TokenRevoked.selector, tokenId));
        nft.assign(tokenId, wallets(0));
    }

    function test_tokenFor_isTheNewestOneThatNamesAWalletWhichNeverRegistered() public {
        uint256 second = mintTo(wallets(0));
        uint256 newest = mintTo(wallets(0));
        mintTo(wallets(1));
        assertEq(nft.tokenFor(wallets(0)), newest);
        vm.prank(OWNER);
        nft.revoke(newest);
        assertEq(nft.tokenFor(wallets(0)), second);
    }

    /// @notice Another one would let its holder retire the node at will.
    function test_tokenFor_isTheOneANodeWasLastRegisteredWithWhateverOthersAssign() public {
        startCluster(3);
        uint256 own = mintAndRegister(3);
        uint256 strangers = mintTo(STRANGER);
        vm.prank(STRANGER);
        nft.assign(strangers, wallets(3));
        vm.prank(wallets(0));
        nft.remove(1, 3);
        assertEq(nft.tokenFor(wallets(3)), own);

        vm.prank(wallets(3));
        nft.transferFrom(wallets(3), STRANGER, own);
        assertEq(nft.tokenFor(wallets(3)), strangers);
    }

    function test_tokenFor_isNotHiddenByOneThatWasSentAway() public {
        uint256 own = mintTo(wallets(0));
        uint256 uninvited = mintTo(wallets(0));
        vm.prank(wallets(0));
        nft.transferFrom(wallets(0), STRANGER, uninvited);
        assertEq(nft.tokenFor(wallets(0)), own);
    }

    function test_tokenFor_isNotHiddenByAnAssignmentThatWasTakenBack() public {
        uint256 own = mintTo(wallets(1));
        vm.prank(STRANGER);
        nft.assign(tokenId, wallets(0));
        vm.prank(wallets(1));
        nft.assign(own, wallets(0));
        vm.prank(STRANGER);
        nft.assign(tokenId, address(0));
        assertEq(nft.tokenFor(wallets(0)), own);
    }

    function test_tokenFor_doesNotOfferATokenThatAnotherNodeUses() public {
        vm.prank(STRANGER);
        nft.assign(tokenId, wallets(0));
        register(0, tokenId);
        assertEq(nft.tokenFor(wallets(0)), tokenId);
        assertEq(nft.tokenFor(STRANGER), 0);
        assertEq(nft.tokenFor(wallets(5)), 0);
    }

    function test_transfer_refusesATokenWhoseNodeIsAGenesisMember() public {
        assignAndRegister();
        expectTransferRefusal();
    }

    function test_transfer_refusesATokenWhoseNodeIsActivePendingOrDeparting() public {
        startCluster(3);
        assignAndRegisterAs(5);
        expectTransferRefusal();
        vm.prank(wallets(0));
        nft.admit(1, 3, bootKeyOf(5));
        expectTransferRefusal();
        vm.prank(wallets(5));
        nft.leave();
        expectTransferRefusal();

        vm.prank(wallets(0));
        nft.remove(2, 3);
        vm.prank(STRANGER);
        nft.transferFrom(STRANGER, OWNER, tokenId);
        assertEq(nft.ownerOf(tokenId), OWNER);
    }

    function test_transfer_refusesAnApprovedOneToo() public {
        assignAndRegister();
        vm.prank(STRANGER);
        nft.setApprovalForAll(OWNER, true);
        vm.prank(OWNER);
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.TokenInUse.selector, tokenId));
        nft.safeTransferFrom(STRANGER, OWNER, tokenId);
    }

    function test_transfer_refusesWhoeverMayNot() public {
        vm.expectRevert(
            abi.encodeWithSelector(
                IERC721Errors.ERC721InsufficientApproval.selector, address(this), tokenId
            )
        );
        nft.transferFrom(STRANGER, OWNER, tokenId);
    }

    function test_transfer_endsWhatTheFormerHolderAssigned() public {
        vm.startPrank(STRANGER);
        nft.assign(tokenId, wallets(0));
        nft.transferFrom(STRANGER, wallets(1), tokenId);
        vm.stopPrank();

        assertEq(nft.nodeWalletOf(tokenId), wallets(1));
        assertEq(nft.tokenFor(wallets(0)), 0);
        assertEq(nft.tokenFor(wallets(1)), tokenId);
    }

    /// The search starts at the newest token, and only the owner can mint newer ones.
    function test_tokenFor_findsANewNodesTokenAtOnceAmongThousands() public {
        for (uint256 i = 0; i < 2000; ++i) {
            mintTo(OWNER);
        }
        address wallet = wallets(3);
        uint256 own = mintTo(wallet);
        assertEq(nft.tokenFor(wallet), own);
        assertLt(vm.lastCallGas().gasTotalUsed, 30_000);
    }

    function assignAndRegister() private {
        assignAndRegisterAs(0);
    }

    function assignAndRegisterAs(uint256 i) private {
        vm.prank(STRANGER);
        nft.assign(tokenId, wallets(i));
        register(i, tokenId);
    }

    function expectTransferRefusal() private {
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.TokenInUse.selector, tokenId));
        nft.transferFrom(STRANGER, OWNER, tokenId);
    }
}
