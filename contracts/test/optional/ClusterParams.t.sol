// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {ClusterParams} from "../../src/optional/governance/ClusterParams.sol";
import {
    IClusterParams,
    NamedParameter,
    Parameter
} from "../../src/optional/governance/IClusterParams.sol";
import {ClusterTest} from "../support/ClusterTest.sol";

contract ClusterParamsTest is ClusterTest {
    ClusterParams private params;

    function setUp() public override {
        params = new ClusterParams(OWNER, initial("FEE"));
    }

    function test_refusesWhoeverIsNotTheOwner() public {
        vm.expectRevert(
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, STRANGER)
        );
        vm.prank(STRANGER);
        params.set("FEE", 6);
    }

    function test_refusesNamesThatItWasCreatedWithout() public {
        bytes memory refusal =
            abi.encodeWithSelector(IClusterParams.UnknownParameter.selector, "fee");
        vm.expectRevert(refusal);
        vm.prank(OWNER);
        params.set("fee", 6);
        vm.expectRevert(refusal);
        params.valueOf("fee");
    }

    function testFuzz_keepsValuesWithinTheirBounds(uint64 value) public {
        bool isWithin = value <= 100;
        if (!isWithin) {
            vm.expectRevert(
                abi.encodeWithSelector(IClusterParams.OutOfBounds.selector, "FEE", value, 0, 100)
            );
        }
        vm.prank(OWNER);
        params.set("FEE", value);
        assertEq(params.valueOf("FEE"), isWithin ? value : 5);
    }

    function test_refusesToBeginOutOfBoundsOrWithAMeaninglessName() public {
        NamedParameter[] memory wrong = initial("SUSPECT_AFTER_MS");
        vm.expectRevert(
            abi.encodeWithSelector(IClusterParams.WrongParameter.selector, "SUSPECT_AFTER_MS")
        );
        new ClusterParams(OWNER, wrong);
        wrong = initial("FEE");
        wrong[1].its = Parameter(0, 0, 0);
        vm.expectRevert(abi.encodeWithSelector(IClusterParams.WrongParameter.selector, "FEE"));
        new ClusterParams(OWNER, wrong);
        wrong[1].its = Parameter(1, 2, 3);
        vm.expectRevert(
            abi.encodeWithSelector(IClusterParams.OutOfBounds.selector, "FEE", 1, 2, 3)
        );
        new ClusterParams(OWNER, wrong);
    }

    function test_tellsEachChangeWithItsVersion() public {
        assertEq(params.version(), 2);
        vm.expectEmit(address(params));
        emit IClusterParams.ParameterSet(3, "FEE", 7);
        vm.prank(OWNER);
        params.set("FEE", 7);
        assertEq(params.version(), 3);

        NamedParameter[] memory expected = initial("FEE");
        expected[1].its.value = 7;
        assertEq(abi.encode(params.parameters()), abi.encode(expected));
    }

    function initial(string memory second) private pure returns (NamedParameter[] memory all) {
        all = new NamedParameter[](2);
        all[0] = NamedParameter("SUSPECT_AFTER_MS", Parameter(1000, 300, 60_000));
        all[1] = NamedParameter(second, Parameter(5, 0, 100));
    }
}
