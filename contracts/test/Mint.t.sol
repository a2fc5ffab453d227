// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {INodeAccess} from "../src/interfaces/INodeAccess.sol";
import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IERC721Errors} from "@openzeppelin/contracts/interfaces/draft-IERC6093.sol";
import {IERC721} from "@openzeppelin/contracts/token/ERC721/IERC721.sol";
import {
    IERC721Metadata
} from "@openzeppelin/contracts/token/ERC721/extensions/IERC721Metadata.sol";
import {ClusterTest} from "./support/ClusterTest.sol";
import {PassingReceiver, Refuser} from "./support/Receivers.sol";

contract MintTest is ClusterTest {
    /// @notice A token's holder can assign it to someone else's new node, which then registers with it.
    /// Revoking the token removes that node.
    function test_refusesWhoeverIsNotTheOwner() public {
        bytes memory reason =
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, STRANGER);
        vm.startPrank(STRANGER);
        vm.expectRevert(reason);
        nft.mint(STRANGER);
        vm.expectRevert(reason);
        nft.mintNodeAccess(STRANGER, "eu-1");
    }

    function test_refusesALongName() public {
        vm.prank(OWNER);
        vm.expectRevert(abi.encodeWithSelector(INodeAccess.NodeNameTooLong.selector, 65, 64));
        nft.mintNodeAccess(STRANGER, string(new bytes(65)));
    }

    function test_refusesToMintToNobody() public {
        vm.prank(OWNER);
        vm.expectRevert(
            abi.encodeWithSelector(IERC721Errors.ERC721InvalidReceiver.selector, address(0))
        );
        nft.mint(address(0));
    }

    function test_mintsToAContractThatTakesNoTokens() public {
        address refuser = address(new Refuser());
        assertEq(nft.ownerOf(mintTo(refuser)), refuser);
    }

    function test_runsNoCodeOfTheHolder() public {
        address receiver = address(new PassingReceiver(wallets(0)));
        assertEq(nft.ownerOf(mintTo(receiver)), receiver);
    }

    /// @notice A safe transfer is the only call that the contract makes to itself without a static
    /// call.
    function test_aTokenCannotBeSafelyTransferredToTheContractItself() public {
        uint256 tokenId = mintTo(STRANGER);
        vm.prank(STRANGER);
        vm.expectRevert(
            abi.encodeWithSelector(IERC721Errors.ERC721InvalidReceiver.selector, address(nft))
        );
        nft.safeTransferFrom(STRANGER, address(nft), tokenId);
    }

    function test_numbersTokensFromOne() public {
        assertEq(mintTo(STRANGER), 1);
        assertEq(mintTo(OWNER), 2);
        assertEq(nft.totalMinted(), 2);
        assertEq(nft.totalSupply(), 2);
        assertEq(nft.ownerOf(2), OWNER);
    }

    function test_announcesTheNameOfTheNode() public {
        vm.expectEmit(address(nft));
        emit INodeAccess.NodeAccessMinted(1, STRANGER, "eu-1");
        vm.expectEmit(address(nft));
        emit IERC721.Transfer(address(0), STRANGER, 1);
        vm.prank(OWNER);
        assertEq(nft.mintNodeAccess(STRANGER, "eu-1"), 1);
    }

    function test_hasTheConfiguredNameAndSymbol() public view {
        IERC721Metadata metadata = IERC721Metadata(address(nft));
        assertEq(metadata.name(), "Test Nodes");
        assertEq(metadata.symbol(), "NODE");
    }

    function test_aStrangerGetsNoTokenThatCouldCostAnOperatorItsSeat() public {
        vm.deal(STRANGER, 1 ether);
        vm.prank(STRANGER);
        (bool isMinted,) = address(nft).call{value: 1 ether}(abi.encodeCall(nft.mint, (STRANGER)));
        assertFalse(isMinted);
        assertEq(nft.totalMinted(), 0);
    }
}
