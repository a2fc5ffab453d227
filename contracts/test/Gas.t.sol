// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IDstackMembershipNFT} from "../src/interfaces/IDstackMembershipNFT.sol";
import {Checkpoint, KeyProof} from "../src/interfaces/MembershipTypes.sol";
import {Held, StatePath} from "../src/libraries/StateTree.sol";
import {ReceiptVerifier} from "../src/ReceiptVerifier.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice What calls cost in clusters of several sizes: execution gas, without the 21,000 of the
/// transaction and without its calldata. Everything is made ready in `setUp`, which is another
/// transaction, so that each measured call finds all storage cold.
abstract contract GasTest is ClusterTest {
    uint64 private constant DEADLINE = type(uint64).max;
    /// The same for every size: these must not grow with the cluster. Compared with release
    /// 0.2.0, a failover may cost about 1% more, and a registration about 2%.
    uint256 private constant CAST_VOTE_GAS_MAX = 35_371;
    uint256 private constant DECIDING_VOTE_GAS_MAX = 23_246;
    uint256 private constant HAND_OVER_GAS_MAX = 15_838;
    uint256 private constant REGISTER_GAS_MAX = 298_000;

    uint16 private immutable SIZE;
    uint256 private immutable NO_CONFIDENCE_GAS_MAX;

    uint256 private signerBitmap;
    bytes private noConfidence;
    bytes private removal;
    bytes private anchoring;
    KeyProof private proof;
    uint256 private newTokenId;
    Checkpoint private checkpoint;
    ReceiptVerifier private verifier;
    /// A value that is proven in a state with a million keys.
    bytes private value;
    Checkpoint private ofValue;
    bytes private signedValue;
    /// A cluster of the same size that lacks one vote to end its mandate.
    IDstackMembershipNFT private votedOut;

    constructor(uint16 size, uint256 noConfidenceGasMax) {
        SIZE = size;
        NO_CONFIDENCE_GAS_MAX = noConfidenceGasMax;
    }

    function setUp() public override {
        super.setUp();
        votedOut = startClusterOfSize();
        uint256 quorum = nft.quorum();
        for (uint256 i = 1; i < quorum; ++i) {
            vm.prank(wallets(i));
            votedOut.castVote(1, 1, true);
        }

        startClusterOfSize();
        signerBitmap = (uint256(1) << quorum) - 1;
        noConfidence = signatures(quorum, nobody(), noConfidenceDigest(1, 1, DEADLINE));
        removal = signatures(quorum, nobody(), typedDigest(removalHash(1, wallets(2), DEADLINE)));
        checkpoint = Checkpoint(newestBeginning(), 1000, keccak256("root"), keccak256("state"));
        anchoring = signatures(quorum, nobody(), checkpointDigest(checkpoint));
        verifier = new ReceiptVerifier(nft);
        string memory json = vm.readFile("contracts/test/vectors.json");
        value = vm.parseJsonBytes(json, ".millionKeys.present");
        ofValue = checkpoint;
        ofValue.stateHash = vm.parseJsonBytes32(json, ".millionKeys.hash");
        signedValue = signatures(quorum, nobody(), checkpointDigest(ofValue));
        mintAndRegister(SIZE);
        newTokenId = mintTo(wallets(SIZE + 1));
        proof = proofOf(SIZE + 1);
        vm.prank(wallets(1));
        nft.leave();
    }

    function test_submitNoConfidence() public {
        nft.submitNoConfidence(1, 1, DEADLINE, signerBitmap, noConfidence);
        assertLe(measured("submitNoConfidence"), NO_CONFIDENCE_GAS_MAX);
    }

    function test_castVote() public {
        vm.prank(wallets(SIZE - 1));
        nft.castVote(1, 1, true);
        assertLe(measured("castVote"), CAST_VOTE_GAS_MAX);
    }

    function test_castVote_deciding() public {
        vm.prank(wallets(0));
        votedOut.castVote(1, 1, true);
        assertLe(measured("castVote (deciding)"), DECIDING_VOTE_GAS_MAX);
        assertEq(votedOut.mandate(), 2);
    }

    function test_handOver() public {
        vm.prank(wallets(0));
        nft.handOver(1, 1);
        assertLe(measured("handOver"), HAND_OVER_GAS_MAX);
    }

    function test_register() public {
        vm.prank(wallets(SIZE + 1));
        nft.register(newTokenId, recordOf(SIZE + 1), proof);
        assertLe(measured("register"), REGISTER_GAS_MAX);
    }

    function test_admit() public {
        vm.prank(wallets(0));
        nft.admit(1, uint8(SIZE), bootKeyOf(SIZE));
        measured("admit");
    }

    function test_remove() public {
        vm.prank(wallets(0));
        nft.remove(1, 1);
        measured("remove");
    }

    function test_remove_pending() public {
        vm.prank(wallets(0));
        nft.remove(1, uint8(SIZE));
        measured("remove (pending)");
    }

    function test_submitRemoval() public {
        nft.submitRemoval(1, 2, DEADLINE, signerBitmap, removal);
        measured("submitRemoval");
    }

    function test_coldStart() public {
        vm.prank(wallets(0));
        nft.coldStart(1, coldBootKeys("cold boots", SIZE), checkpoint.beginning);
        measured("coldStart");
    }

    function test_anchor() public {
        nft.anchor(checkpoint, signerBitmap, anchoring);
        measured("anchor");
    }

    function test_verifyValue() public {
        (bytes memory key, Held memory held, StatePath memory path) =
            abi.decode(value, (bytes, Held, StatePath));
        assertTrue(verifier.verifyValue(key, held, path, ofValue, signerBitmap, signedValue));
        measured("verifyValue");
    }

    function test_declareRecovery() public {
        declareRecovery(SIZE);
        measured("declareRecovery");
    }

    function test_mint() public {
        vm.prank(OWNER);
        nft.mint(wallets(200));
        measured("mint");
    }

    function startClusterOfSize() private returns (IDstackMembershipNFT) {
        nft = deploy(configuration(SIZE, 256));
        for (uint256 i = 0; i < SIZE; ++i) {
            mintAndRegister(i);
        }
        return nft;
    }

    function measured(string memory name) private returns (uint256) {
        return vm.snapshotGasLastCall("gas", string.concat(name, ", n = ", vm.toString(SIZE)));
    }
}

contract GasOf3Test is GasTest(3, 28_100) {}

contract GasOf7Test is GasTest(7, 40_600) {}

contract GasOf21Test is GasTest(21, 84_200) {}

contract GasOf100Test is GasTest(100, 333_370) {}
