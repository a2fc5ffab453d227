// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {DeploymentBook} from "../../src/optional/deployments/DeploymentBook.sol";
import {Deployment, IDeploymentBook} from "../../src/optional/deployments/IDeploymentBook.sol";
import {ClusterTest} from "../support/ClusterTest.sol";

contract DeploymentBookTest is ClusterTest {
    string private constant DIGEST =
        "@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945";
    string private constant IMAGE =
        "ghcr.io/dao/shop@sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945";
    string private constant SPEC = '{"ports":[80]}';

    DeploymentBook private book;

    function setUp() public override {
        book = new DeploymentBook(OWNER);
    }

    function test_refusesWhoeverIsNotTheOwner() public {
        bytes memory refusal =
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, STRANGER);
        vm.startPrank(STRANGER);
        vm.expectRevert(refusal);
        book.deploy("shop", IMAGE, 2, SPEC);
        vm.expectRevert(refusal);
        book.setReplicas("shop", 2);
        vm.expectRevert(refusal);
        book.remove("shop");
    }

    function test_refusesImagesThatTheirRegistryCouldChange() public {
        string[5] memory images = [
            "",
            "ghcr.io/dao/shop:latest",
            // A digest without an image's name.
            DIGEST,
            string.concat("shop:", DIGEST, "0"),
            // As long as one with a digest.
            string.concat("shop", "@sha512:", string(new bytes(64)))
        ];
        vm.startPrank(OWNER);
        for (uint256 i = 0; i < images.length; ++i) {
            expectNotByDigest(images[i]);
            book.deploy("shop", images[i], 2, SPEC);
        }
    }

    function testFuzz_takesHexDigitsAloneForADigest(uint256 at, bytes1 letter) public {
        bytes memory image = bytes(IMAGE);
        image[image.length - 1 - at % 64] = letter;
        if (!isIn(letter, "0123456789abcdef")) expectNotByDigest(string(image));
        vm.prank(OWNER);
        book.deploy("shop", string(image), 2, SPEC);
    }

    function test_refusesLongerTextsThanMembersKeep() public {
        string memory image = string.concat(string(new bytes(440)), DIGEST);
        vm.startPrank(OWNER);
        book.deploy("shop", image, 2, string(new bytes(4096)));
        vm.expectRevert(abi.encodeWithSelector(IDeploymentBook.SpecTooLong.selector, 4097, 4096));
        book.deploy("shop", image, 2, string(new bytes(4097)));
        image = string.concat("a", image);
        expectNotByDigest(image);
        book.deploy("shop", image, 2, SPEC);
    }

    /// @param letters of a name that is right but for its length, its ends, and one letter
    function testFuzz_takesTheNamesThatTheClusterTakes(
        bytes32[2] memory letters,
        uint256 length,
        uint256 at,
        bytes1 letter
    ) public {
        bytes memory name = new bytes(length % 43);
        bytes memory alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-";
        for (uint256 i = 0; i < name.length; ++i) {
            name[i] = alphabet[uint8(letters[i / 32][i % 32]) % alphabet.length];
        }
        if (name.length > 0 && at % 2 == 0) name[at / 2 % name.length] = letter;

        bool isRight = name.length > 0 && name.length <= 40;
        for (uint256 i = 0; i < name.length; ++i) {
            isRight = isRight && isIn(name[i], string(alphabet));
        }
        isRight = isRight && !isIn(name[0], "0123456789-") && name[name.length - 1] != "-";
        if (!isRight) expectWrongName(string(name));
        vm.prank(OWNER);
        book.deploy(string(name), IMAGE, 2, SPEC);
    }

    function test_refusesToChangeWhatIsNotDeployed() public {
        bytes memory refusal =
            abi.encodeWithSelector(IDeploymentBook.UnknownDeployment.selector, "shop");
        vm.startPrank(OWNER);
        vm.expectRevert(refusal);
        book.setReplicas("shop", 2);
        vm.expectRevert(refusal);
        book.remove("shop");

        book.deploy("shop", IMAGE, 0, SPEC);
        book.remove("shop");
        vm.expectRevert(refusal);
        book.setReplicas("shop", 2);
    }

    function test_tellsEachChangeAndKeepsTheNewest() public {
        vm.startPrank(OWNER);
        vm.expectEmit(address(book));
        emit IDeploymentBook.ImageDeployment("shop", IMAGE, 2, SPEC);
        book.deploy("shop", IMAGE, 2, SPEC);
        assertDeployment("shop", Deployment(IMAGE, 2, SPEC));

        vm.expectEmit(address(book));
        emit IDeploymentBook.ReplicasChanged("shop", 0);
        book.setReplicas("shop", 0);
        assertDeployment("shop", Deployment(IMAGE, 0, SPEC));

        string memory next = string.concat("shop", DIGEST);
        book.deploy("shop", next, 3, "");
        assertDeployment("shop", Deployment(next, 3, ""));

        vm.expectEmit(address(book));
        emit IDeploymentBook.ImageRemoved("shop");
        book.remove("shop");
        assertDeployment("shop", Deployment("", 0, ""));
    }

    function test_doesWhatATimelockHasDecided() public {
        address[] memory voters = new address[](1);
        voters[0] = STRANGER;
        TimelockController dao = new TimelockController(2 days, voters, voters, address(0));
        vm.prank(OWNER);
        book.transferOwnership(address(dao));
        vm.startPrank(STRANGER);
        bytes[2] memory calls = [
            abi.encodeCall(book.acceptOwnership, ()),
            abi.encodeCall(book.deploy, ("shop", IMAGE, 2, SPEC))
        ];
        for (uint256 i = 0; i < calls.length; ++i) {
            dao.schedule(address(book), 0, calls[i], 0, 0, 2 days);
        }
        vm.warp(block.timestamp + 2 days);
        for (uint256 i = 0; i < calls.length; ++i) {
            dao.execute(address(book), 0, calls[i], 0, 0);
        }
        assertDeployment("shop", Deployment(IMAGE, 2, SPEC));
    }

    function expectNotByDigest(string memory image) private {
        vm.expectRevert(
            abi.encodeWithSelector(
                IDeploymentBook.ImageNotByDigest.selector,
                image,
                "NAME@sha256: and 64 lower-case hex digits, at most 512 bytes"
            )
        );
    }

    function expectWrongName(string memory name) private {
        vm.expectRevert(
            abi.encodeWithSelector(
                IDeploymentBook.WrongName.selector, name, "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$"
            )
        );
    }

    function assertDeployment(string memory name, Deployment memory expected) private view {
        assertEq(abi.encode(book.deploymentOf(name)), abi.encode(expected));
    }

    function isIn(bytes1 letter, string memory letters) private pure returns (bool) {
        for (uint256 i = 0; i < bytes(letters).length; ++i) {
            if (bytes(letters)[i] == letter) return true;
        }
        return false;
    }
}
