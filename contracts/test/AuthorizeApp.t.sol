// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IAppAuthorization} from "../src/interfaces/IAppAuthorization.sol";
import {IAppEpochAuth, IAppEpochAuthWithTicket} from "../src/interfaces/IAppEpochAuth.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice `IsAppAllowedTest` covers the allow-lists, which both functions apply.
contract AuthorizeAppTest is ClusterTest {
    bytes32 private constant COMPOSE_HASH = keccak256("compose");
    string private constant EPOCH_REFUSAL = "App epoch not allowed";

    IAppEpochAuth.Request private request;

    function setUp() public override {
        super.setUp();
        vm.startPrank(OWNER);
        nft.addComposeHash(COMPOSE_HASH);
        nft.setAllowAnyDevice(true);
        nft.setAppEpochs(0, 1);
        request.bootInfo.composeHash = COMPOSE_HASH;
        request.operation = keccak256("app_get_key");
        request.teeVariant = "dstack-tdx";
    }

    function test_refusesOtherMachinesUnlessTheOwnerAllowsThem() public {
        string[3] memory variants = ["dstack-amd-sev-snp", "dstack-nitro-enclave", ""];
        for (uint256 i = 0; i < variants.length; ++i) {
            request.teeVariant = variants[i];
            assertDecision("TEE variant not allowed");
        }
        assertFalse(nft.allowAnyTeeVariant());

        vm.expectEmit(address(nft));
        emit IAppAuthorization.AllowAnyTeeVariantSet(true);
        nft.setAllowAnyTeeVariant(true);
        assertTrue(nft.allowAnyTeeVariant());
        assertDecision("");

        vm.stopPrank();
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        nft.setAllowAnyTeeVariant(false);
    }

    function test_refusesWhatTheAllowListsLack() public {
        request.bootInfo.composeHash = keccak256("another");
        assertDecision("Compose hash not allowed");
    }

    function test_refusesAFutureEpoch() public {
        request.requestedAppEpoch = IAppEpochAuth.EpochChoice(true, 2);
        assertDecision(EPOCH_REFUSAL);
        request.requestedAppEpoch = IAppEpochAuth.EpochChoice(true, 2 ** 32);
        assertDecision(EPOCH_REFUSAL);
    }

    /// @notice A guest needs the keys of its disk's epoch to open it after a rotation.
    function test_allowsAnOldEpochUntilTheOwnerRefusesIt() public {
        request.requestedAppEpoch = IAppEpochAuth.EpochChoice(true, 0);
        assertDecision("");
        (bool isAllowed, string memory reason) = nft.isAppAllowed(request.bootInfo);
        assertTrue(isAllowed);

        nft.setAppEpochs(1, 1);
        assertDecision(EPOCH_REFUSAL);
        (isAllowed, reason) = nft.isAppAllowed(request.bootInfo);
        assertFalse(isAllowed);
        assertEq(reason, EPOCH_REFUSAL);
    }

    function test_choosesTheCurrentEpochUnlessOneIsSet() public {
        nft.setAppEpochs(1, 1);
        assertDecision("");
    }

    /// @notice The KMS gives `supportsInterface` 30,000 gas.
    function test_announcesBothFormsOfTheInterface() public view {
        string memory start = "authorizeApp(((address,bytes32,address,bytes32,bytes32,bytes32,"
            "bytes32,string,string[]),bytes32,(bool,uint256),(bool,uint256),string";
        string[2] memory ends = ["))", ",bytes32))"];
        for (uint256 i = 0; i < ends.length; ++i) {
            bytes32 id =
                keccak256("currentAppEpoch()") ^ keccak256(abi.encodePacked(start, ends[i]));
            assertTrue(nft.supportsInterface{gas: 30_000}(bytes4(id)));
        }
    }

    function assertDecision(string memory reason) private view {
        IAppEpochAuth.Decision memory expected;
        expected.authorized = bytes(reason).length == 0;
        expected.rejectionReason = reason;
        expected.currentAppEpoch = 1;
        IAppEpochAuth.Request memory plain = request;
        assertEq(abi.encode(IAppEpochAuth(nft).authorizeApp(plain)), abi.encode(expected));

        IAppEpochAuthWithTicket.RequestWithTicket memory withTicket;
        withTicket.bootInfo = plain.bootInfo;
        withTicket.requestedAppEpoch = plain.requestedAppEpoch;
        withTicket.teeVariant = plain.teeVariant;
        withTicket.launchTicketHash = keccak256("ticket");
        assertEq(
            abi.encode(IAppEpochAuthWithTicket(nft).authorizeApp(withTicket)), abi.encode(expected)
        );
    }
}
