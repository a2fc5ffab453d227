// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IRoster} from "../src/interfaces/IRoster.sol";
import {IRegistrationPolicy} from "../src/interfaces/IRegistrationPolicy.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract EndpointsTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        mintAndRegister(0);
    }

    function test_update_refusesANonMember() public {
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(IRoster.NotRegistered.selector, STRANGER));
        nft.update("https://a.example");
    }

    function test_update_refusesWhatIsNotAPlainUrl() public {
        string[13] memory endpoints = [
            "https://",
            "http://",
            "HTTPS://a.example",
            "ftp://a.example",
            "a.example",
            "https:/a.example",
            "https://A.example",
            "https://a_b.example",
            "https://%61.example",
            "https://a.example?q",
            "https://a.example#f",
            "https://[::1]:80",
            "https:///a.example"
        ];
        for (uint256 i = 0; i < endpoints.length; ++i) {
            expectRefusal(
                endpoints[i],
                abi.encodeWithSelector(IRegistrationPolicy.InvalidEndpoint.selector, endpoints[i])
            );
        }
    }

    function test_update_refusesBytesThatCouldMoveTheHost() public {
        expectRefusal("https://a.example:443@evil.example", forbidden(21));
        expectRefusal("https://a.example\\.evil.example", forbidden(17));
        expectRefusal("https://a.example /", forbidden(17));
        expectRefusal("https://a.example/\n", forbidden(18));
        expectRefusal(unicode"https://a.example/ä", forbidden(18));
        expectRefusal("\x7f", forbidden(0));
    }

    function test_update_refusesEmptyAndOverlong() public {
        expectRefusal("", badLength(0));
        expectRefusal(urlOf(257), badLength(257));
        update(urlOf(256));
    }

    function test_update_acceptsHostsPortsAndPaths() public {
        string[6] memory endpoints = [
            "http://127.0.0.1:8081",
            "http://localhost",
            "https://a-1.b.example",
            "https://a.example:8443/",
            "https://a.example/path?query=1#fragment",
            "http://node1:1/x"
        ];
        for (uint256 i = 0; i < endpoints.length; ++i) {
            vm.expectEmit(address(nft));
            emit IRoster.EndpointUpdated(0, 0, endpoints[i]);
            update(endpoints[i]);
            assertEq(nft.cluster().members[0].endpoint, endpoints[i]);
        }
    }

    function test_updatePeerEndpoint_refusesANonMember() public {
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(IRoster.NotRegistered.selector, STRANGER));
        nft.updatePeerEndpoint("a:1");
    }

    function test_updatePeerEndpoint_refusesEmptyOverlongAndInvisible() public {
        vm.startPrank(wallets(0));
        vm.expectRevert(badLength(0));
        nft.updatePeerEndpoint("");
        vm.expectRevert(badLength(257));
        nft.updatePeerEndpoint(string(new bytes(257)));
        vm.expectRevert(forbidden(1));
        nft.updatePeerEndpoint("a b:1");
    }

    function test_updatePeerEndpoint_tellsMembersTheNewAddress() public {
        vm.expectEmit(address(nft));
        emit IRoster.PeerEndpointUpdated(0, 0, "[fd00::1]:9081");
        vm.prank(wallets(0));
        nft.updatePeerEndpoint("[fd00::1]:9081");
        assertEq(nft.cluster().members[0].peerEndpoint, "[fd00::1]:9081");
    }

    /// @notice Whatever follows the host: it ends there, or the endpoint is refused.
    function testFuzz_neverMovesTheHost(bytes memory noise) public {
        vm.assume(noise.length != 0 && noise.length < 200);
        bytes1 next = noise[0];
        vm.assume(next != "/" && next != ":" && !isHostByte(next));
        vm.prank(wallets(0));
        vm.expectRevert();
        nft.update(string.concat("https://a.example", string(noise)));
    }

    function isHostByte(bytes1 one) private pure returns (bool) {
        return (one >= "a" && one <= "z") || (one >= "0" && one <= "9") || one == "." || one == "-";
    }

    function urlOf(uint256 length) private pure returns (string memory url) {
        url = "https://a.example/";
        while (bytes(url).length < length) url = string.concat(url, "x");
    }

    function update(string memory endpoint) private {
        vm.prank(wallets(0));
        nft.update(endpoint);
    }

    function expectRefusal(string memory endpoint, bytes memory reason) private {
        vm.prank(wallets(0));
        vm.expectRevert(reason);
        nft.update(endpoint);
    }

    function forbidden(uint256 position) private pure returns (bytes memory) {
        return
            abi.encodeWithSelector(IRegistrationPolicy.InvalidEndpointCharacter.selector, position);
    }

    function badLength(uint256 length) private pure returns (bytes memory) {
        return
            abi.encodeWithSelector(IRegistrationPolicy.InvalidEndpointLength.selector, length, 256);
    }
}
