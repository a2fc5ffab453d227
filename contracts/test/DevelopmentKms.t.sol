// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IAppAuth} from "../src/interfaces/IAppAuth.sol";
import {ClusterTest} from "./support/ClusterTest.sol";
import {DevelopmentKms} from "./support/DevelopmentKms.sol";

/// @notice The membership contract behind the contract that dstack's KMS asks: in the order of its checks.
contract DevelopmentKmsTest is ClusterTest {
    bytes32 private constant COMPOSE_HASH = keccak256("app-compose.json");
    bytes32 private constant OS_IMAGE = keccak256("image");

    DevelopmentKms private immutable KMS = new DevelopmentKms(hex"02", hex"30");
    IAppAuth.AppBootInfo private _boot;

    function test_anAppBootsOnceEachOfTheTwoAllowsIt() public {
        _boot.appId = address(nft);
        _boot.composeHash = COMPOSE_HASH;
        _boot.osImageHash = OS_IMAGE;
        expectRefusal("App not registered");
        KMS.registerApp(address(nft));
        expectRefusal("OS image is not allowed");
        KMS.addOsImageHash(OS_IMAGE);
        expectRefusal("Compose hash not allowed");
        vm.startPrank(OWNER);
        nft.addComposeHash(COMPOSE_HASH);
        expectRefusal("Device not allowed");
        nft.setAllowAnyDevice(true);
        expectRefusal("");
    }

    function test_anAddressWithoutCodeIsNoApp() public {
        _boot.appId = OWNER;
        _boot.osImageHash = OS_IMAGE;
        KMS.addOsImageHash(OS_IMAGE);
        KMS.registerApp(OWNER);
        expectRefusal("App not deployed or invalid address");
    }

    /// @dev None is an empty one.
    function expectRefusal(string memory expected) private view {
        (bool isAllowed, string memory reason) = KMS.isAppAllowed(_boot);
        assertEq(reason, expected);
        assertEq(isAllowed, bytes(expected).length == 0);
    }
}
