// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {FormerMember} from "../../src/interfaces/IRecoveries.sol";
import {
    Checkpoint,
    ClusterView,
    Configuration,
    Member,
    NodeView
} from "../../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "../support/ClusterTest.sol";

/// @notice Drives a cluster of up to twelve nodes through random calls and notes what must not
/// happen. No action reverts: what the contract refuses is forgotten. Each recovery brings twelve
/// new nodes and tokens.
contract Handler is ClusterTest {
    uint256 private constant NODE_COUNT = 12;
    uint64 private constant DEADLINE = type(uint64).max;

    /// The highest mandate so far.
    uint64 public lastMandate;
    bool public mandateFell;
    bool public revokedMemberTookOffice;
    bool public rosterChangedWithinMandate;
    bool public anchorFell;
    bool public tokenMovedInUse;
    bool public beginningChanged;
    bool public beganWithoutColdStart;
    bool public departedWithoutConsent;
    bool public removedWithoutLeaving;
    bool public strangerGavePermit;
    bool public recoveryIgnoredItsCaller;
    bool public formerNodeActed;
    /// For each recovery, the hash of the beginnings and members that the contract had before it.
    bytes32[] public abandonedHashes;
    mapping(uint64 mandate => uint256) public votesCast;

    /// Deriving a wallet from its key takes longer than most calls of the contract.
    address[NODE_COUNT] private _wallets;
    /// The number of the node that has the first of these wallets.
    uint256 private _firstNode;
    /// Between a recovery and its genesis, this is an abandoned beginning.
    bytes32 private _lastBeginning;
    bytes32 private _lastRoster;
    /// The cluster before the latest call, encoded: the compiler cannot store it otherwise.
    bytes private _last;
    /// Whether that call is one by which a member may become departing.
    bool private _asksForDeparture;

    constructor() {
        Configuration memory settings = configuration(4, 8);
        settings.owner = OWNER;
        nft = deploy(settings);
        vm.warp(1_800_000_000);
        createNodes();
        for (uint256 i = 0; i < 4; ++i) {
            register(i, i + 1);
        }
        lastMandate = nft.mandate();
        _lastBeginning = newestBeginning();
        _lastRoster = rosterHash(nft.cluster().members);
        _last = abi.encode(nft.cluster());
    }

    function doRegister(uint256 i) public {
        address wallet = _wallets[node(i)];
        i = _firstNode + node(i);
        uint256 tokenId = nft.tokenFor(wallet);
        attempt(wallet, abi.encodeCall(nft.register, (tokenId, recordOf(i), proofOf(i))));
    }

    function doLeave(uint256 i) external {
        _asksForDeparture = true;
        attempt(_wallets[node(i)], abi.encodeCall(nft.leave, ()));
    }

    function doRetire(uint256 tokenId) external {
        tokenId = tokenId % nft.totalMinted() + 1;
        _asksForDeparture = true;
        attempt(nft.ownerOf(tokenId), abi.encodeCall(nft.retire, (tokenId)));
    }

    /// @dev Rarely, or soon nobody would be left.
    function doRevoke(uint256 tokenId, uint256 chance) external {
        if (chance % 8 != 3) return;
        attempt(OWNER, abi.encodeCall(nft.revoke, (tokenId % nft.totalMinted() + 1)));
    }

    function doReregister(uint256 i, bytes32 bootKey) external {
        attempt(_wallets[node(i)], abi.encodeCall(nft.reregister, (bootKey, bytes32(0))));
    }

    function doTransfer(uint256 tokenId, uint256 to) external {
        tokenId = tokenId % nft.totalMinted() + 1;
        address holder = nft.ownerOf(tokenId);
        bool inUse = isInUse(tokenId);
        bool done = attempt(
            holder, abi.encodeCall(nft.transferFrom, (holder, _wallets[node(to)], tokenId))
        );
        if (done && inUse) tokenMovedInUse = true;
    }

    function doVote(uint256 voter, uint256 successor, bool noConfidence) external {
        uint64 mandate = nft.mandate();
        bool done = attempt(
            memberWallet(voter),
            abi.encodeCall(nft.castVote, (mandate, memberSlot(successor), noConfidence))
        );
        if (!done) return;
        if (noConfidence) ++votesCast[mandate];
        else --votesCast[mandate];
    }

    function doSubmit(uint256 signers, uint256 successor) external {
        uint64 mandate = nft.mandate();
        uint8 slot = memberSlot(successor);
        (uint256 bitmap, bytes memory proof) =
            certificate(signers, noConfidenceDigest(mandate, slot, DEADLINE));
        attempt(
            STRANGER,
            abi.encodeCall(nft.submitNoConfidence, (mandate, slot, DEADLINE, bitmap, proof))
        );
    }

    function doHandOver(uint256 successor) external {
        uint64 mandate = nft.mandate();
        attempt(leader(), abi.encodeCall(nft.handOver, (mandate, memberSlot(successor))));
    }

    function doAdmit(uint256 i) external {
        uint64 mandate = nft.mandate();
        Member[] memory waiting = nft.pending();
        if (waiting.length == 0) return;
        Member memory chosen = waiting[i % waiting.length];
        attempt(leader(), abi.encodeCall(nft.admit, (mandate, chosen.slot, chosen.bootKey)));
    }

    function doRemove(uint256 i) external {
        uint64 mandate = nft.mandate();
        attempt(leader(), abi.encodeCall(nft.remove, (mandate, memberSlot(i))));
    }

    function doRemovePending(uint256 i) external {
        uint64 mandate = nft.mandate();
        Member[] memory waiting = nft.pending();
        if (waiting.length == 0) return;
        attempt(leader(), abi.encodeCall(nft.remove, (mandate, waiting[i % waiting.length].slot)));
    }

    function doSubmitRemoval(uint256 signers, uint256 i) external {
        (uint64 mandate, uint8 slot) = (nft.mandate(), memberSlot(i));
        bytes32 digest = typedDigest(removalHash(mandate, memberWallet(i), DEADLINE));
        (uint256 bitmap, bytes memory proof) = certificate(signers, digest);
        _asksForDeparture = proof.length / 65 >= nft.quorum();
        attempt(
            STRANGER, abi.encodeCall(nft.submitRemoval, (mandate, slot, DEADLINE, bitmap, proof))
        );
    }

    /// @param back how many beginnings before the newest; beyond the first one: an unknown one
    function doColdStart(uint256 seed, uint256 unnamed, uint256 back) external {
        ClusterView memory cluster = nft.cluster();
        bytes32[] memory bootKeys = new bytes32[](cluster.members.length);
        for (uint256 i = 0; i < bootKeys.length; ++i) {
            bool named = (unnamed >> (2 * i)) & 3 != 0;
            if (named) bootKeys[i] = keccak256(abi.encode(seed, i));
        }
        uint256 count = cluster.beginnings.length;
        back %= count + 1;
        bytes32 former = back == count ? bytes32(seed) : cluster.beginnings[count - 1 - back];
        attempt(leader(), abi.encodeCall(nft.coldStart, (cluster.mandate, bootKeys, former)));
    }

    function doColdStartWithPermit(uint256 seed, uint256 permitted, uint256 excused) external {
        ClusterView memory cluster = nft.cluster();
        uint256 count = cluster.members.length;
        if (count == 0) return;
        uint256 absentSlots = uint256(1) << cluster.members[permitted % count].slot;
        attempt(OWNER, abi.encodeCall(nft.permitColdStart, (absentSlots)));
        if (seed % 2 == 0) return;

        bytes32[] memory bootKeys = coldBootKeys(vm.toString(seed), count);
        bootKeys[excused % count] = EXCUSED;
        bytes32 former = _lastBeginning;
        attempt(
            leader(), abi.encodeCall(nft.coldStartWithPermit, (cluster.mandate, bootKeys, former))
        );
    }

    function doSetGuardian(bool isNamed) external {
        attempt(OWNER, abi.encodeCall(nft.setGuardian, (isNamed ? STRANGER : address(0))));
    }

    function doPermitWithout(uint256 i, uint256 j, bool byOwner) external {
        address[] memory named = new address[](2);
        (named[0], named[1]) = (_wallets[node(i)], _wallets[node(j)]);
        bytes32 before = permitHash();
        attempt(byOwner ? OWNER : STRANGER, abi.encodeCall(nft.permitColdStartWithout, (named)));
        if (!byOwner && nft.guardian() != STRANGER && permitHash() != before) {
            strangerGavePermit = true;
        }
    }

    function doAnchor(uint256 signers, uint64 index) external {
        Checkpoint memory checkpoint = Checkpoint({
            beginning: _lastBeginning,
            index: uint64(bound(index, 0, 1000)),
            logRoot: bytes32(signers),
            stateHash: 0
        });
        (uint256 bitmap, bytes memory proof) = certificate(signers, checkpointDigest(checkpoint));
        uint64 before = nft.latestAnchor().index;
        attempt(STRANGER, abi.encodeCall(nft.anchor, (checkpoint, bitmap, proof)));
        if (nft.latestAnchor().index < before) anchorFell = true;
    }

    function doReport(uint256 i, uint256 chance) external {
        if (chance % 8 != 3) return;
        i %= _firstNode + NODE_COUNT;
        Checkpoint memory a = Checkpoint(_lastBeginning, 1, bytes32(uint256(1)), 0);
        Checkpoint memory b = Checkpoint(_lastBeginning, 1, bytes32(uint256(2)), 0);
        bytes memory signatureA = sign(i, checkpointDigest(a));
        bytes memory signatureB = sign(i, checkpointDigest(b));
        attempt(STRANGER, abi.encodeCall(nft.reportEquivocation, (a, signatureA, b, signatureB)));
    }

    /// @dev Rarely, so that clusters have time to change. Some are left one member short.
    function doRecover(uint256 chance, uint256 size, bool byOwner) external {
        if (chance % 2 != 1) return;
        size = size % 4 + 2;
        bytes32 abandoned = hashOfPresentCluster();
        bytes memory call = abi.encodeCall(nft.declareRecovery, (recoveryRequest(uint16(size))));
        vm.prank(byOwner ? OWNER : STRANGER);
        (bool done,) = address(nft).call(call);
        if (done != byOwner) recoveryIgnoredItsCaller = true;
        if (!done) return;

        abandonedHashes.push(abandoned);
        _last = abi.encode(nft.cluster());
        _firstNode += NODE_COUNT;
        createNodes();
        for (uint256 i = chance % 3 == 0 ? 1 : 0; i < size; ++i) {
            doRegister(i);
        }
    }

    /// @dev A node from before a recovery tries to register again, and to act as a member.
    function doActAsFormerNode(uint256 i, uint256 tokenId) external {
        if (_firstNode == 0) return;
        i %= _firstNode;
        address wallet = wallets(i);
        bool wasRegistered = nft.nodeOf(wallet).tokenId != 0;
        tokenId = wasRegistered ? tokenId % nft.totalMinted() + 1 : i + 1;
        attempt(nft.ownerOf(tokenId), abi.encodeCall(nft.assign, (tokenId, wallet)));
        bytes[4] memory calls = [
            abi.encodeCall(nft.register, (tokenId, recordOf(i), proofOf(i))),
            abi.encodeCall(nft.castVote, (nft.mandate(), memberSlot(i), true)),
            abi.encodeCall(nft.handOver, (nft.mandate(), memberSlot(i))),
            abi.encodeCall(nft.leave, ())
        ];
        for (uint256 j = 0; j < calls.length; ++j) {
            if (attempt(wallet, calls[j])) formerNodeActed = true;
        }
    }

    function contractUnderTest() external view returns (address) {
        return address(nft);
    }

    function createNodes() private {
        for (uint256 i = 0; i < NODE_COUNT; ++i) {
            _wallets[i] = wallets(_firstNode + i);
            mintTo(_wallets[i]);
        }
    }

    function hashOfPresentCluster() private view returns (bytes32) {
        ClusterView memory cluster = nft.cluster();
        FormerMember[] memory members =
            new FormerMember[](cluster.mandate == 0 ? 0 : cluster.members.length);
        for (uint256 i = 0; i < members.length; ++i) {
            Member memory member = cluster.members[i];
            members[i] = FormerMember(member.slot, member.wallet, member.revoked);
        }
        return keccak256(abi.encode(cluster.beginnings, members));
    }

    function attempt(address caller, bytes memory call) private returns (bool done) {
        vm.prank(caller);
        (done,) = address(nft).call(call);
        observe();
        _asksForDeparture = false;
    }

    function observe() private {
        ClusterView memory cluster = nft.cluster();
        ClusterView memory last = abi.decode(_last, (ClusterView));
        observeBeginnings(last, cluster);
        _last = abi.encode(cluster);
        if (last.mandate == 0 && cluster.mandate == 0) return;

        observeDepartures(last, cluster);
        _lastBeginning = cluster.beginnings[cluster.beginnings.length - 1];
        bytes32 roster = rosterHash(cluster.members);
        if (cluster.mandate < lastMandate) mandateFell = true;
        if (cluster.mandate == lastMandate && roster != _lastRoster) {
            rosterChangedWithinMandate = true;
        }
        if (cluster.mandate > lastMandate && leaderOf(cluster).revoked) {
            revokedMemberTookOffice = true;
        }
        lastMandate = cluster.mandate;
        _lastRoster = roster;
    }

    function observeBeginnings(ClusterView memory last, ClusterView memory cluster) private {
        bytes32[] memory former = last.beginnings;
        for (uint256 i = 0; i < former.length; ++i) {
            if (cluster.beginnings[i] != former[i]) beginningChanged = true;
        }
        bool coldStarted = cluster.coldMandate != last.coldMandate;
        if (cluster.beginnings.length != former.length + (coldStarted ? 1 : 0)) {
            beganWithoutColdStart = true;
        }
    }

    function observeDepartures(ClusterView memory last, ClusterView memory cluster) private {
        for (uint256 i = 0; i < last.members.length; ++i) {
            Member memory before = last.members[i];
            (bool isMember, Member memory member) = memberOf(cluster, before.wallet);
            if (!isMember && !before.departing && !before.revoked) removedWithoutLeaving = true;
            if (member.departing && !before.departing && !_asksForDeparture) {
                departedWithoutConsent = true;
            }
        }
    }

    function memberOf(ClusterView memory cluster, address wallet)
        private
        pure
        returns (bool isMember, Member memory member)
    {
        for (uint256 i = 0; i < cluster.members.length; ++i) {
            if (cluster.members[i].wallet == wallet) return (true, cluster.members[i]);
        }
    }

    function permitHash() private view returns (bytes32) {
        return keccak256(abi.encode(nft.coldStartPermit(), nft.excusedFormerMembers()));
    }

    /// @dev All that a mandate fixes: who sits where and under which boot key.
    function rosterHash(Member[] memory members) private pure returns (bytes32 hash) {
        for (uint256 i = 0; i < members.length; ++i) {
            hash = keccak256(
                abi.encode(hash, members[i].slot, members[i].wallet, members[i].bootKey)
            );
        }
    }

    /// @dev Each token was minted to, and each node registers from, one of these wallets.
    function isInUse(uint256 tokenId) private view returns (bool) {
        for (uint256 i = 0; i < NODE_COUNT; ++i) {
            NodeView memory known = nft.nodeOf(_wallets[i]);
            if (known.tokenId == tokenId && isRegistered(_wallets[i])) return true;
        }
        return false;
    }

    function isRegistered(address wallet) private view returns (bool) {
        ClusterView memory cluster = nft.cluster();
        Member[] memory waiting = nft.pending();
        for (uint256 i = 0; i < cluster.members.length; ++i) {
            if (cluster.members[i].wallet == wallet) return true;
        }
        for (uint256 i = 0; i < waiting.length; ++i) {
            if (waiting[i].wallet == wallet) return true;
        }
        return false;
    }

    function leader() private view returns (address) {
        return nft.currentLeader();
    }

    function leaderOf(ClusterView memory cluster) private pure returns (Member memory) {
        for (uint256 i = 0; i < cluster.members.length; ++i) {
            if (cluster.members[i].slot == cluster.leader) return cluster.members[i];
        }
        revert("the leader is not a member");
    }

    function memberSlot(uint256 seed) private view returns (uint8) {
        Member[] memory members = nft.cluster().members;
        return members.length == 0 ? 0 : members[seed % members.length].slot;
    }

    function memberWallet(uint256 seed) private view returns (address) {
        Member[] memory members = nft.cluster().members;
        return members.length == 0 ? STRANGER : members[seed % members.length].wallet;
    }

    /// @dev Signed by the members whose bits are set, counted from the first member.
    function certificate(uint256 signers, bytes32 digest)
        private
        view
        returns (uint256 bitmap, bytes memory proof)
    {
        Member[] memory members = nft.cluster().members;
        for (uint256 i = 0; i < members.length; ++i) {
            if ((signers >> i) & 1 == 0) continue;
            bitmap |= uint256(1) << members[i].slot;
            proof = bytes.concat(proof, sign(_firstNode + nodeWith(members[i].wallet), digest));
        }
    }

    function nodeWith(address wallet) private view returns (uint256 i) {
        while (_wallets[i] != wallet) ++i;
    }

    function node(uint256 seed) private pure returns (uint256) {
        return seed % NODE_COUNT;
    }
}
