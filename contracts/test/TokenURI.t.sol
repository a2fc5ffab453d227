// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC721Errors} from "@openzeppelin/contracts/interfaces/draft-IERC6093.sol";
import {IERC4906} from "@openzeppelin/contracts/interfaces/IERC4906.sol";
import {
    IERC721Metadata
} from "@openzeppelin/contracts/token/ERC721/extensions/IERC721Metadata.sol";
import {Base64} from "@openzeppelin/contracts/utils/Base64.sol";
import {IERC5192} from "../src/interfaces/IERC5192.sol";
import {RecoveryRequest} from "../src/interfaces/IRecoveries.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice The metadata, lock and events by which wallets show a token.
contract TokenURITest is ClusterTest {
    function test_refusesATokenThatDoesNotExist() public {
        mintTo(STRANGER);
        for (uint256 id = 0; id <= 2; id += 2) {
            bytes memory reason =
                abi.encodeWithSelector(IERC721Errors.ERC721NonexistentToken.selector, id);
            vm.expectRevert(reason);
            IERC721Metadata(address(nft)).tokenURI(id);
            vm.expectRevert(reason);
            nft.locked(id);
        }
    }

    function test_supportsErc4906AndErc5192() public view {
        assertTrue(nft.supportsInterface(0x49064906));
        assertTrue(nft.supportsInterface(0xb45a3c0e));
    }

    function test_aTokenWithoutANameIsCalledByItsId() public {
        assertEq(vm.parseJsonString(metadataOf(mintTo(STRANGER)), ".name"), "token-1");
    }

    function test_namesAreEscapedForJsonAndSvg() public {
        assertName(
            unicode"Zürich 東京 🙂",
            unicode"Zürich 東京 🙂",
            unicode"Zürich 東京 🙂"
        );
        assertName('"\\</text>&', '"\\</text>&', '"\\&lt;/text&gt;&amp;');
    }

    function test_controlCharactersAndInvalidUtf8BecomeQuestionMarks() public {
        // Controls, stray bytes, an overlong form, a surrogate, U+FFFF, and a code above U+10FFFF.
        bytes memory name = hex"000a7fc285" hex"80ff" hex"e08080" hex"eda080" hex"efbfbf"
            hex"f4908080";
        assertName(string(name), "????????????????????", "????????????????????");
        assertName(string(bytes(hex"c341e282")), "?A??", "?A??");
    }

    function test_theGenesisUpdatesAllTokens() public {
        mintAndRegister(0);
        mintAndRegister(1);
        assertShown(1, "Pending", "0");
        mintTo(wallets(2));
        vm.expectEmit(address(nft));
        emit IERC4906.BatchMetadataUpdate(1, 3);
        register(2, 3);
        assertShown(1, "Active", "0");
    }

    function test_eachChangeOfStandingIsShownAndAnnounced() public {
        startCluster(3);
        vm.expectEmit(address(nft));
        emit IERC5192.Unlocked(4);
        mintTo(wallets(3));
        assertShown(4, "Unused", "");

        vm.expectEmit(address(nft));
        emit IERC5192.Locked(4);
        expectUpdate(4);
        register(3, 4);
        assertShown(4, "Pending", "3");

        expectUpdate(4);
        vm.prank(wallets(0));
        nft.admit(1, 3, bootKeyOf(3));
        assertShown(4, "Active", "3");

        expectUpdate(4);
        vm.prank(wallets(3));
        nft.leave();
        assertShown(4, "Departing", "3");

        vm.expectEmit(address(nft));
        emit IERC5192.Unlocked(4);
        expectUpdate(4);
        vm.prank(wallets(0));
        nft.remove(2, 3);
        assertShown(4, "Unused", "");

        expectUpdate(4);
        vm.prank(OWNER);
        nft.revoke(4);
        assertShown(4, "Revoked", "");
    }

    function test_aRevokedMemberKeepsItsSlotAndItsLock() public {
        startCluster(3);
        vm.prank(OWNER);
        nft.revoke(2);
        assertShown(2, "Revoked", "1");
    }

    function test_aRecoveryShowsAllUnrevokedTokensAsVoid() public {
        startCluster(3);
        mintTo(STRANGER);
        RecoveryRequest memory request = recoveryRequest(3);
        vm.startPrank(OWNER);
        nft.revoke(2);
        vm.expectEmit(address(nft));
        emit IERC5192.Unlocked(1);
        vm.expectEmit(address(nft));
        emit IERC4906.BatchMetadataUpdate(1, 4);
        nft.declareRecovery(request);

        assertShown(1, "Void", "");
        assertShown(2, "Revoked", "");
        assertShown(4, "Void", "");
        assertShown(nft.mint(STRANGER), "Unused", "");
    }

    function test_aChangeOfLeaderChangesNoMetadata() public {
        startCluster(3);
        string memory before = metadataOf(1);
        vm.prank(wallets(0));
        nft.handOver(1, 1);
        assertEq(metadataOf(1), before);
    }

    function expectUpdate(uint256 tokenId) private {
        vm.expectEmit(address(nft));
        emit IERC4906.MetadataUpdate(tokenId);
    }

    /// @param slot empty if no node is registered with the token
    function assertShown(uint256 tokenId, string memory standing, string memory slot)
        private
        view
    {
        string memory json = metadataOf(tokenId);
        assertEq(vm.parseJsonString(json, ".attributes[0].value"), standing);
        assertPictureHas(json, standing);
        bool hasSlot = bytes(slot).length != 0;
        assertEq(nft.locked(tokenId), hasSlot);
        assertEq(vm.keyExistsJson(json, ".attributes[1]"), hasSlot);
        if (hasSlot) assertEq(vm.parseJsonString(json, ".attributes[1].value"), slot);
    }

    function assertName(string memory name, string memory inJson, string memory inSvg) private {
        vm.prank(OWNER);
        string memory json = metadataOf(nft.mintNodeAccess(STRANGER, name));
        assertEq(vm.parseJsonString(json, ".name"), inJson);
        assertPictureHas(json, inSvg);
    }

    function assertPictureHas(string memory json, string memory text) private pure {
        string memory svg = decode(vm.parseJsonString(json, ".image"), "data:image/svg+xml;base64");
        assertEq(vm.split(svg, string.concat(">", text, "<")).length, 2, svg);
    }

    function metadataOf(uint256 tokenId) private view returns (string memory) {
        return
            decode(IERC721Metadata(address(nft)).tokenURI(tokenId), "data:application/json;base64");
    }

    function decode(string memory uri, string memory prefix) private pure returns (string memory) {
        string[] memory parts = vm.split(uri, ",");
        assertEq(parts[0], prefix);
        return string(Base64.decode(parts[1]));
    }
}
