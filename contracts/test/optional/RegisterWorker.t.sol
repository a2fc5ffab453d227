// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Capabilities, IJobBook} from "../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "./support/JobBookTest.sol";

contract RegisterWorkerTest is JobBookTest {
    function testFuzz_refusesTextsThatMembersWouldNotKeep(uint8 modelLength, uint8 more) public {
        uint256 length = 257 + uint256(more);
        bytes memory reason = abi.encodeWithSelector(IJobBook.WorkerTooLong.selector, length, 256);
        Capabilities memory its = machineWith(modelLength);
        vm.expectRevert(reason);
        book.registerWorker(its, string(new bytes(length - modelLength)));
    }

    function test_tellsWhoeverCallsAndWhatItHas() public {
        Capabilities memory its = machineWith(100);
        string memory contact = string(new bytes(156));
        vm.expectEmit(address(book));
        emit IJobBook.WorkerRegistered(WORKER, its, contact);
        vm.prank(WORKER);
        book.registerWorker(its, contact);
    }

    function machineWith(uint256 modelLength) private pure returns (Capabilities memory) {
        return Capabilities({
            cpu: 4,
            memoryMb: 8192,
            gpuModel: string(new bytes(modelLength)),
            vramMb: 0,
            docker: true,
            wasm: false
        });
    }
}
