// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {TestBase} from "forge-std/Base.sol";
import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdUtils} from "forge-std/StdUtils.sol";
import {IDstackMembershipNFT} from "../../src/interfaces/IDstackMembershipNFT.sol";
import {RecoveryRequest} from "../../src/interfaces/IRecoveries.sol";
import {
    Checkpoint,
    ClusterView,
    Configuration,
    KeyProof,
    Member,
    NodeRecord,
    NodeStanding
} from "../../src/interfaces/MembershipTypes.sol";
import {Dstack} from "./Dstack.sol";

/// @notice A deployed contract and as many nodes as a test wants. Node i has wallet `wallets(i)`,
/// token i + 1 minted straight to it, and, registered in order, slot i.
abstract contract ClusterTest is TestBase, StdAssertions, StdUtils {
    uint256 internal constant KMS_KEY = uint256(keccak256("kms root"));
    uint256 internal constant APP_KEY = uint256(keccak256("app"));
    bytes32 internal constant EXCUSED = bytes32(type(uint256).max);
    bytes32 private constant DOMAIN_TYPEHASH = keccak256(
        "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
    );

    IDstackMembershipNFT internal nft;
    address internal immutable OWNER = vm.addr(uint256(keccak256("owner")));
    address internal immutable STRANGER = vm.addr(uint256(keccak256("stranger")));

    function setUp() public virtual {
        nft = deploy(configuration(3, 256));
        vm.warp(1_800_000_000);
    }

    function configuration(uint16 genesisSize, uint16 maxMembers)
        internal
        view
        returns (Configuration memory)
    {
        return Configuration({
            name: "Test Nodes",
            symbol: "NODE",
            owner: OWNER,
            kmsRoot: vm.addr(KMS_KEY),
            genesisSize: genesisSize,
            maxMembers: maxMembers
        });
    }

    function deploy(Configuration memory settings) internal returns (IDstackMembershipNFT) {
        return IDstackMembershipNFT(vm.deployCode("DstackMembershipNFT.sol", abi.encode(settings)));
    }

    /// @notice Nodes 0 to size - 1 are members of mandate 1.
    function startCluster(uint16 size) internal {
        if (size != 3) nft = deploy(configuration(size, 256));
        for (uint256 i = 0; i < size; ++i) {
            mintAndRegister(i);
        }
    }

    function mintAndRegister(uint256 i) internal returns (uint256 tokenId) {
        tokenId = mintTo(wallets(i));
        register(i, tokenId);
    }

    function mintTo(address to) internal returns (uint256 tokenId) {
        vm.prank(OWNER);
        return nft.mint(to);
    }

    function register(uint256 i, uint256 tokenId) internal {
        KeyProof memory proof = proofOf(i);
        NodeRecord memory record = recordOf(i);
        vm.prank(wallets(i));
        nft.register(tokenId, record, proof);
    }

    /// @notice Node i joins as the leader, node 0, would let it.
    function admitNode(uint256 i) internal {
        mintAndRegister(i);
        uint64 mandate = nft.mandate();
        uint8 slot = slotOf(i);
        vm.prank(wallets(0));
        nft.admit(mandate, slot, bootKeyOf(i));
    }

    /// @notice Node i leaves, and the leader, node 0, removes it.
    function removeNode(uint256 i) internal {
        uint64 mandate = nft.mandate();
        uint8 slot = slotOf(i);
        vm.prank(wallets(i));
        nft.leave();
        vm.prank(wallets(0));
        nft.remove(mandate, slot);
    }

    /// @notice A cold start of all members behind the newest beginning, by the leader, node 0.
    function coldStart(string memory boots) internal {
        (uint64 mandate, bytes32 newest) = (nft.mandate(), newestBeginning());
        bytes32[] memory bootKeys = coldBootKeys(boots, nft.cluster().members.length);
        vm.prank(wallets(0));
        nft.coldStart(mandate, bootKeys, newest);
    }

    /// @notice A valid request for the next recovery.
    function recoveryRequest(uint16 genesisSize) internal view returns (RecoveryRequest memory) {
        return RecoveryRequest({
            number: uint64(nft.recoveries().length + 1),
            checkpoint: Checkpoint("beginning", 40, "log root", "state hash"),
            revision: 30,
            backupTimeMs: 1_799_000_000_000,
            lostKeys: 2,
            ticketHash: "ticket hash",
            genesisSize: genesisSize,
            expiry: uint64(vm.getBlockTimestamp() + 30 days)
        });
    }

    function declareRecovery(uint16 genesisSize) internal {
        RecoveryRequest memory request = recoveryRequest(genesisSize);
        vm.prank(OWNER);
        nft.declareRecovery(request);
    }

    /// @notice A recovery whose members are node `first` and the nodes after it.
    function recoverWith(uint256 first, uint16 size) internal {
        declareRecovery(size);
        for (uint256 i = first; i < first + size; ++i) {
            mintAndRegister(i);
        }
    }

    function coldBootKeys(string memory boots, uint256 count)
        internal
        pure
        returns (bytes32[] memory bootKeys)
    {
        bootKeys = new bytes32[](count);
        for (uint256 i = 0; i < count; ++i) {
            bootKeys[i] = keccak256(abi.encode(boots, i));
        }
    }

    function newestBeginning() internal view returns (bytes32) {
        bytes32[] memory beginnings = nft.cluster().beginnings;
        return beginnings[beginnings.length - 1];
    }

    function keyOf(uint256 i) internal pure returns (uint256) {
        return uint256(keccak256(abi.encode("node", i)));
    }

    function wallets(uint256 i) internal pure returns (address) {
        return vm.addr(keyOf(i));
    }

    function instanceOf(uint256 i) internal pure returns (bytes20) {
        return bytes20(keccak256(abi.encode("instance", i)));
    }

    function bootKeyOf(uint256 i) internal pure returns (bytes32) {
        return keccak256(abi.encode("boot key", i));
    }

    function slotOf(uint256 i) internal view returns (uint8) {
        return nft.nodeOf(wallets(i)).slot;
    }

    function recordOf(uint256 i) internal pure returns (NodeRecord memory) {
        return NodeRecord({
            instanceId: instanceOf(i),
            bootKey: bootKeyOf(i),
            quoteHash: keccak256(abi.encode("quote", i)),
            endpoint: string.concat("http://127.0.0.1:", vm.toString(8081 + i)),
            peerEndpoint: string.concat("127.0.0.1:", vm.toString(9081 + i))
        });
    }

    function proofOf(uint256 i) internal returns (KeyProof memory) {
        return
            Dstack.proof(KMS_KEY, APP_KEY, keyOf(i), address(nft), Dstack.purposeOf(instanceOf(i)));
    }

    function sign(uint256 i, bytes32 digest) internal pure returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = vm.sign(keyOf(i), digest);
        return abi.encodePacked(r, s, v);
    }

    /// @notice Signatures of nodes 0 to count - 1 but for node `without`.
    function signatures(uint256 count, uint256 without, bytes32 digest)
        internal
        pure
        returns (bytes memory all)
    {
        for (uint256 i = 0; i < count; ++i) {
            if (i != without) all = bytes.concat(all, sign(i, digest));
        }
    }

    /// @notice The last node, which `signatures` can leave out without leaving one out.
    function nobody() internal pure returns (uint256) {
        return type(uint256).max;
    }

    /// @notice Against the leader of the moment.
    function noConfidenceDigest(uint64 mandate, uint8 successor, uint64 deadline)
        internal
        view
        returns (bytes32)
    {
        return typedDigest(noConfidenceHash(mandate, leaderWallet(), successor, deadline));
    }

    function noConfidenceHash(uint64 mandate, address leader, uint8 successor, uint64 deadline)
        internal
        pure
        returns (bytes32)
    {
        bytes32 typeHash = keccak256(
            "NoConfidence(uint64 mandate,address leader,uint8 successor,uint64 deadline)"
        );
        return keccak256(abi.encode(typeHash, mandate, leader, successor, deadline));
    }

    function removalHash(uint64 mandate, address member, uint64 deadline)
        internal
        pure
        returns (bytes32)
    {
        bytes32 typeHash = keccak256("Removal(uint64 mandate,address member,uint64 deadline)");
        return keccak256(abi.encode(typeHash, mandate, member, deadline));
    }

    function checkpointDigest(Checkpoint memory checkpoint) internal view returns (bytes32) {
        return typedDigest(checkpointHash(checkpoint));
    }

    function checkpointHash(Checkpoint memory checkpoint) internal pure returns (bytes32) {
        bytes32 typeHash = keccak256(
            "Checkpoint(bytes32 beginning,uint64 index,bytes32 logRoot,bytes32 stateHash)"
        );
        return keccak256(abi.encode(typeHash, checkpoint));
    }

    /// @notice Nobody's before mandate 1.
    function leaderWallet() internal view returns (address) {
        ClusterView memory cluster = nft.cluster();
        for (uint256 i = 0; i < cluster.members.length; ++i) {
            if (cluster.members[i].slot == cluster.leader) return cluster.members[i].wallet;
        }
        return address(0);
    }

    function typedDigest(bytes32 structHash) internal view returns (bytes32) {
        return typedDigestFor(block.chainid, address(nft), structHash);
    }

    function typedDigestFor(uint256 chainId, address verifyingContract, bytes32 structHash)
        internal
        pure
        returns (bytes32)
    {
        return digestOf("DstackMembershipNFT", "2", chainId, verifyingContract, structHash);
    }

    /// @notice The digest to sign for a contract other than the membership contract.
    function digestFor(string memory name, address verifyingContract, bytes32 structHash)
        internal
        view
        returns (bytes32)
    {
        return digestOf(name, "1", block.chainid, verifyingContract, structHash);
    }

    function digestOf(
        string memory name,
        string memory version,
        uint256 chainId,
        address verifyingContract,
        bytes32 structHash
    ) private pure returns (bytes32) {
        bytes32 domain = keccak256(
            abi.encode(
                DOMAIN_TYPEHASH,
                keccak256(bytes(name)),
                keccak256(bytes(version)),
                chainId,
                verifyingContract
            )
        );
        return keccak256(abi.encodePacked(hex"1901", domain, structHash));
    }

    function assertMandate(uint64 mandate, uint8 leader) internal view {
        assertEq(nft.cluster().mandate, mandate, "mandate");
        assertEq(nft.cluster().leader, leader, "leader");
    }

    function assertStanding(uint256 i, NodeStanding standing) internal view {
        assertEq(uint8(nft.nodeOf(wallets(i)).standing), uint8(standing), "standing");
    }

    function assertMember(Member memory member, uint256 i) internal pure {
        NodeRecord memory record = recordOf(i);
        assertEq(member.wallet, wallets(i), "wallet");
        assertEq(member.instanceId, record.instanceId, "instance");
        assertEq(member.bootKey, record.bootKey, "boot key");
        assertEq(member.quoteHash, record.quoteHash, "quote hash");
        assertEq(member.endpoint, record.endpoint, "endpoint");
        assertEq(member.peerEndpoint, record.peerEndpoint, "peer endpoint");
    }

    /// @notice What a user pays for a call: execution, calldata and the transaction's 21,000.
    function transactionGas(address from, address to, uint256 value, bytes memory data)
        internal
        returns (uint256 gas)
    {
        vm.prank(from);
        (bool isDone,) = to.call{value: value}(data);
        gas = 21_000 + vm.lastCallGas().gasTotalUsed;
        assertTrue(isDone);
        for (uint256 i = 0; i < data.length; ++i) {
            gas += data[i] == 0 ? 4 : 16;
        }
        emit log_named_uint("gas", gas);
    }
}
