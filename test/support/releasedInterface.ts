/**
 * The public interface of the releases d805584 and e48c7c7e. Names are separated by spaces.
 *
 * Nothing may be removed here: programs that were written for one release must keep working with later ones. Add a
 * release's new names when it is made.
 */
export const scripts =
  "bench chaos check compose-hash contracts:abi contracts:build contracts:coverage contracts:test demo fault format join leave lint prepare release sim simulator soak start stop test test:cluster test:containers test:fuzz test:simulation test:unit types verify verify-receipt";

export const variables =
  "ANCHOR_EVERY_MS ATTESTATION_ROOT CALL_MS_MAX CAPACITY CHAIN_POLL_MS CHECKPOINT_EVERY CHECKPOINT_MS CLIENT_CA COLD_START COLLATERAL_GRACE_MS CONFIRMATIONS CONTRACT_ADDRESS CORS_ORIGINS DATABASE_PASSWORD DATABASE_URL DATA_DIR DOCKER_SOCKET DSTACK_SIMULATOR_ENDPOINT DURABILITY ENDPOINT GATEWAY_DOMAIN HEARTBEAT_MS HTTP_HOST HTTP_PORT IPFS_API_URL LOG_LEVEL MAX_CHAIN_LAG_MS OS_MEASUREMENTS PCCS_URL PEER_ENDPOINT PEER_HOST PEER_PORT QUOTE_AGE_MS_MAX RATE_LIMIT REATTEST_EVERY_MS REMOVE_AFTER_MS REPUTATION_BOOK REPUTATION_RPC_URLS ROOT_PASSWORD RPC_KEYS RPC_PLAINTEXT RPC_QUORUM RPC_URLS SERVICES SNAPSHOT_EVERY SUSPECT_AFTER_MS TCB_POLICY TLS TLS_CERT TLS_KEY TOKEN_ID TRANSACTION_GWEI_MAX VOTE_FALLBACK_MS WALLET_SECRET";

export const metrics =
  "dstack_cluster_anchored_index dstack_cluster_applied_index dstack_cluster_attestation_refused_total dstack_cluster_attested_members dstack_cluster_calls_waiting dstack_cluster_chain_age_seconds dstack_cluster_chain_disagreements_total dstack_cluster_chain_transactions_total dstack_cluster_command_seconds dstack_cluster_commit_index dstack_cluster_contract_requests_total dstack_cluster_event_loop_busy_ratio dstack_cluster_event_loop_delay_seconds dstack_cluster_healthy dstack_cluster_heap_used_bytes dstack_cluster_http_connections_dropped_total dstack_cluster_http_requests_total dstack_cluster_increment_seconds dstack_cluster_journal_damaged_total dstack_cluster_last_index dstack_cluster_leading dstack_cluster_mandate dstack_cluster_members dstack_cluster_peer_dropped_total dstack_cluster_peer_rejected_total dstack_cluster_petitions_total dstack_cluster_process_cpu_seconds dstack_cluster_process_heap_used_bytes dstack_cluster_process_resident_memory_bytes dstack_cluster_reads_allowed dstack_cluster_reads_under_way dstack_cluster_refused_members dstack_cluster_rpc_requests_total dstack_cluster_service_failures_total dstack_cluster_term dstack_cluster_uptime_seconds dstack_cluster_wallet_balance_coins dstack_cluster_wallet_leader_changes dstack_cluster_writes_allowed dstack_cluster_writes_under_way etcd_debugging_mvcc_db_total_size_in_bytes etcd_debugging_mvcc_keys_total etcd_debugging_mvcc_watch_stream_total etcd_debugging_mvcc_watcher_total etcd_disk_wal_fsync_duration_seconds etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_network_active_peers etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total etcd_network_peer_received_bytes_total etcd_network_peer_round_trip_time_seconds etcd_network_peer_sent_bytes_total etcd_network_peer_sent_failures_total etcd_server_has_leader etcd_server_is_leader etcd_server_is_learner etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total etcd_server_proposals_committed_total etcd_server_proposals_failed_total etcd_server_proposals_pending etcd_server_quota_backend_bytes grpc_server_handled_total grpc_server_handling_seconds grpc_server_started_total process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes process_start_time_seconds";

export const exports = {
  "./service": "service table value z",
  "./testing": "inMemory",
  "./client": "CallError RefusedError UnansweredError createClient typedCall",
  "./client/verify": "checkKeysBy rosterOf verifyProof verifyReceipt",
} as const;

export const options = {
  start:
    "--base-port --block-time --data-dir --detach --faults --fresh --in-background --json --no-tls --nodes --tls",
  stop: "--data-dir --json",
  status: "--compose --data-dir --json",
  join: "--data-dir --json --timeout",
  leave: "--data-dir --forget --json --timeout",
  fault: "--compose --data-dir --json --no-wait --timeout",
  "fault kill": "",
  "fault pause": "",
  "fault resume": "",
  "fault restart": "",
  "fault wipe": "",
  "fault save": "",
  "fault rollback": "",
  "fault clone": "",
  "fault partition": "--one-way",
  "fault slow": "",
  "fault lossy": "",
  "fault clock": "",
  "fault lies": "",
  "fault rpc": "",
  "fault chain": "",
  "fault chain stop": "",
  "fault chain start": "",
  "fault chain delay": "",
  "fault chain reorg": "",
  "fault chain rollback": "",
  "fault agent": "",
  "fault agent stop": "",
  "fault agent start": "",
  "fault handover": "",
  "fault heal": "",
  verify:
    "--compose-hash --contract --data-dir --json --max-age --measurements --pccs --quorum --root --rpc --tcb-policy --timeout --verbose",
  connect:
    "--cert --compose-hash --contract --data-dir --json --key --max-age --measurements --pccs --port --root --rpc --tcb-policy --timeout",
  admission: "--agent --contract --data-dir --dir --json",
  login:
    "--account --contract --data-dir --json --keystore --ledger --password-file --pin --rpc --trezor --unlocked",
  receipt: "--contract --data-dir --json --on-chain --roster --rpc --save-roster",
  job: "--cluster --contract --data-dir --json --key --rpc --token",
  "job post":
    "--command --cpu --env --hours --image --input --memory --module --network --replication --review --reward --tier --verified-only",
  "job show": "--dir",
  "job confirm": "--quality",
  "job dispute": "--reason",
  "job cancel": "",
  "job settle": "",
  "job reputation": "--owner",
  deployment: "--contract --data-dir --json --rpc --token --url",
  "deployment list": "",
  "deployment show": "",
  "deployment events": "",
  "deployment logs": "--replica --tail",
  "deployment forward": "--port",
  "deployment rollback": "--timeout",
  "deployment remove": "--timeout",
  "deployment scale": "--timeout",
  "deployment plan":
    "--at-most-once --capability --command --cpu --egress --env --file --health --memory --name --port --registry-auth --replicas --restart --secret --writable",
  "deployment evidence":
    "--compose-hash --max-age --measurements --pccs --root --tcb-policy --timeout",
  "deployment book": "--key --owner",
  governance: "--cluster --contract --data-dir --json --replace --rpc --token",
  "governance list": "--governance",
  "governance show": "--governance",
  "governance stake":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --yes",
  "governance unstake":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --yes",
  "governance withdraw":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --yes",
  "governance claim":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --yes",
  "governance propose":
    "--account --call --calldata --governance --keystore --ledger --password-file --proposer --trezor --unlocked --why --yes",
  "governance vote":
    "--account --calldata --governance --keystore --ledger --password-file --sign --trezor --unlocked --yes",
  "governance cast":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --yes",
  "governance carry":
    "--account --calldata --governance --keystore --ledger --password-file --trezor --unlocked --wait --yes",
  work: "--agent --battery-min --busy-max --celsius-max --cluster --contact --contract --cpu --data-dir --docker --gpu-model --hours --jobs --json --key --memory --min-reward --network --share --token --vram --wallet-secret --wasm --when-idle",
  store: "--cacert --cert --data-dir --json --key --pin --token --url --user",
  "store save": "--prefix",
  "store restore": "--keep --leased --overwrite --prefix",
  deploy:
    "--account --any-device --calldata --compose-hash --contract --despite-silence --device --dir --dry-run --fund --gateway --governed --job-book --json --keystore --kms --ledger --member --members --no-any-device --no-gateway --os-image --owner --password-file --prune --record --rehearse --release --remove --rpc --trezor --unlocked --yes",
  "deploy IMAGE":
    "--at-most-once --capability --command --contract --cpu --data-dir --egress --env --file --health --json --memory --name --port --registry-auth --replicas --restart --rpc --secret --timeout --token --url --writable",
  doctor: "--dir --json --timeout",
  release: "--base --build --check --commit --image --json --oci --record --version",
  password: "--json",
  workload:
    "--account --calldata --contract --json --keystore --ledger --password-file --remove --role --rpc --trezor --unlocked --yes",
  "app-compose": "--json --output --record --release",
  "compose-hash": "--add --calldata --contract --force --json --remove --rpc --strict",
  demo: "--image --json",
  chaos:
    "--base-port --beyond --clients --docker --dry-run --each --faults --json --keep-disks --nodes --out --pause --seconds --seed",
  soak: "--base-port --clients --hours --json --nodes --out --restarts --sample-every",
  bench: "--connections --failovers --json --overload --recovery --seconds --tls --vs-etcd",
  sim: "--exhaust --failures --from --json --minutes --replay --rules --seconds --seed --trace",
  completion: "--json",
} as const;

export const routes = {
  "GET /": "",
  "GET /status": "",
  "GET /members": "",
  "GET /peers": "",
  "GET /peers/stats": "",
  "GET /log": "from limit",
  "GET /receipts/{index}": "index",
  "GET /proof": "key",
  "GET /health": "",
  "GET /attestation": "nonce",
  "POST /login": "address message signature",
  "POST /admission": "eventLog keyProof nonce publicKey quote signature",
  "GET /metrics": "",
  "GET /openapi.json": "",
  "GET /docs": "",
  "GET /redoc": "",
  "GET /docs/{file}": "file",
  "GET /ws/metrics": "",
  "GET /console/{file}": "file",
  "POST /increment": "Idempotency-Key by forward",
  "GET /counter": "consistency",
  "GET /flags": "consistency",
  "GET /flags/{name}": "consistency name",
  "PUT /flags/{name}": "Idempotency-Key forward name on percent version",
  "DELETE /flags/{name}": "Idempotency-Key forward name",
  "GET /api/v1/events": "block consistency contract limit name skip source state transaction",
  "GET /api/v1/events/unprocessed": "consistency",
  "GET /api/v1/events/summary/stats": "consistency",
  "GET /api/v1/events/sources": "consistency",
  "GET /api/v1/events/sources/{name}": "consistency name",
  "PUT /api/v1/events/sources/{name}": "Idempotency-Key address events forward name startBlock",
  "DELETE /api/v1/events/sources/{name}": "Idempotency-Key forward name",
  "GET /api/v1/devices": "consistency limit skip",
  "GET /api/v1/devices/stats/overview": "consistency",
  "GET /api/v1/devices/{address}": "address consistency",
  "DELETE /api/v1/devices/{address}": "Idempotency-Key address by forward nonce signature",
  "POST /api/v1/devices/{address}/heartbeat":
    "Idempotency-Key address by forward free nonce signature",
  "POST /api/v1/workers/register":
    "Idempotency-Key by capabilities contact forward minReward nonce signature whenIdle",
  "POST /api/v1/workers/heartbeat": "Idempotency-Key by forward free nonce signature",
  "GET /api/v1/workers":
    "activeOnly consistency gpuModel limit minReputation minVramMb skip verifiedOnly",
  "GET /api/v1/workers/stats/overview": "consistency",
  "GET /api/v1/workers/{address}": "address consistency",
  "GET /api/v1/workers/{address}/reputation-history": "address consistency",
  "POST /api/v1/workers/{address}/verify": "Idempotency-Key address forward",
  "POST /api/v1/jobs":
    "Idempotency-Key by command deadline env forward image inputs kind minReputation module nonce priority provider replication requirements reviewSeconds signature tier",
  "GET /api/v1/jobs": "consistency creator limit minReward skip status unsettled worker",
  "GET /api/v1/jobs/live": "consistency",
  "GET /api/v1/workers/{address}/jobs": "address consistency limit skip",
  "GET /api/v1/jobs/available": "consistency limit worker",
  "GET /api/v1/jobs/stats/overview": "consistency",
  "POST /api/v1/jobs/plan": "Idempotency-Key forward seed strategy weights",
  "GET /api/v1/jobs/{id}": "consistency id",
  "PATCH /api/v1/jobs/{id}": "Idempotency-Key by forward id nonce paused priority signature",
  "GET /api/v1/jobs/{id}/events": "consistency id",
  "GET /api/v1/jobs/{id}/output": "consistency id",
  "POST /api/v1/jobs/{id}/description":
    "Idempotency-Key by command deadline env forward id image inputs kind minReputation module nonce priority provider replication requirements reviewSeconds signature tier",
  "POST /api/v1/jobs/{id}/assign": "Idempotency-Key by forward id nonce signature worker",
  "POST /api/v1/jobs/{id}/claim": "Idempotency-Key by forward id nonce signature",
  "GET /api/v1/jobs/env-key": "",
  "POST /api/v1/jobs/{id}/env": "id",
  "POST /api/v1/jobs/{id}/heartbeat":
    "Idempotency-Key by fence forward id nonce progress signature state",
  "POST /api/v1/jobs/{id}/complete":
    "Idempotency-Key by exitCode fence forward id nonce output result signature",
  "POST /api/v1/jobs/{id}/fail": "Idempotency-Key by error fence forward id nonce signature",
  "POST /api/v1/jobs/{id}/release": "Idempotency-Key by fence forward id nonce signature",
  "POST /api/v1/jobs/{id}/confirm": "Idempotency-Key by forward id nonce quality signature",
  "POST /api/v1/jobs/{id}/dispute": "Idempotency-Key by forward id nonce quality reason signature",
  "POST /api/v1/jobs/{id}/arbitrate": "Idempotency-Key forward id outcome quality reason",
  "POST /api/v1/jobs/{id}/cancel": "Idempotency-Key by forward id nonce signature",
  "POST /api/v1/jobs/{id}/expire": "Idempotency-Key forward id",
  "GET /api/v1/content": "consistency",
  "POST /api/v1/content": "",
  "DELETE /api/v1/content/{cid}": "Idempotency-Key cid forward",
  "GET /ipfs/{cid}": "cid",
  "GET /containers": "",
  "GET /api/v1/deployments/env-key": "",
  "GET /api/v1/deployments/{name}/logs": "name",
  "GET /api/v1/deployments/{name}/evidence": "name",
  "POST /api/v1/deployments":
    "Idempotency-Key capabilities command constraints egress env forward health image name policy ports registryAuth replicas resources sealedEnv spread update writable",
  "GET /api/v1/deployments": "consistency",
  "POST /deploy":
    "Idempotency-Key capabilities command constraints egress env forward health image name policy ports registryAuth replicas resources sealedEnv spread update writable",
  "PUT /api/v1/deployments/{name}":
    "Idempotency-Key capabilities command constraints egress env forward health image name policy ports registryAuth replicas resources sealedEnv spread update writable",
  "PATCH /api/v1/deployments/{name}": "Idempotency-Key forward name replicas",
  "DELETE /api/v1/deployments/{name}": "Idempotency-Key forward name",
  "GET /api/v1/deployments/{name}": "consistency name",
  "POST /api/v1/deployments/{name}/rollback": "Idempotency-Key forward name",
  "POST /api/v1/deployments/{name}/plan":
    "Idempotency-Key capabilities command constraints egress env forward health image name policy ports registryAuth replicas resources sealedEnv spread update writable",
  "GET /api/v1/deployments/{name}/events": "consistency name",
  "GET /api/v1/machines": "consistency",
  "POST /api/v1/governance/queue": "consistency proposal",
  "POST /api/v1/governance/execute": "consistency proposal",
  "POST /api/v1/governance/stake": "amount consistency",
  "POST /api/v1/governance/unstake": "amount consistency",
  "POST /api/v1/governance/withdraw": "consistency",
  "POST /api/v1/governance/claim": "account consistency",
  "POST /api/v1/governance/vote": "consistency nonce proposal reason side voter",
  "POST /api/v1/governance/proposals": "calls consistency description proposer",
  "GET /api/v1/governance/proposals": "consistency",
  "GET /api/v1/governance": "consistency",
  "GET /api/v1/governance/accounts/{address}": "address consistency",
  "GET /api/v1/governance/proposals/{id}": "consistency id",
  "POST /api/v1/reputation/wallet": "Idempotency-Key forward",
  "POST /api/v1/privacy/relays": "Idempotency-Key forward member relays",
  "GET /api/v1/privacy/relays": "",
  "GET /api/v1/privacy": "",
  "GET /api/v1/privacy/circuits": "",
  "GET /api/v1/privacy/keys": "",
  "GET /api/v1/privacy/keys/{member}": "member",
  "POST /api/v1/privacy/relay/{member}": "member",
  "GET /api/v1/benchmark": "consistency",
  "POST /api/v1/benchmark/start": "",
  "POST /api/v1/benchmark/stop": "Idempotency-Key forward",
  "GET /api/nodes":
    "activeOnly consistency gpuModel limit minReputation minVramMb offset verifiedOnly",
  "GET /api/nodes/{address}": "address consistency",
  "POST /api/nodes/query":
    "activeOnly consistency gpuModel limit minReputation minVram offset verifiedOnly",
  "GET /api/jobs": "consistency creator limit minReward offset status unsettled worker",
  "GET /api/jobs/{id}": "consistency id",
  "POST /api/jobs/query": "consistency limit minReward offset provider renter status unsettled",
  "PUT /api/jobs/{id}/status":
    "Idempotency-Key by error exitCode fence forward id nonce output progress quality reason result signature state status worker",
  "GET /api/reputation/{address}": "address consistency",
  "GET /api/reputation/{address}/jobs": "address consistency limit skip",
  "GET /api/scheduler/stats": "consistency",
  "GET /api/scheduler/jobs": "consistency creator limit minReward offset status unsettled worker",
  "POST /api/scheduler/jobs":
    "Idempotency-Key by command deadline env forward image inputs kind minReputation module nonce priority provider replication requirements reviewSeconds signature tier",
  "GET /api/scheduler/jobs/{id}": "consistency id",
  "PATCH /api/scheduler/jobs/{id}": "Idempotency-Key by forward id nonce paused priority signature",
  "DELETE /api/scheduler/jobs/{id}": "Idempotency-Key by forward id nonce signature",
  "GET /api/scheduler/nodes":
    "activeOnly consistency gpuModel limit minReputation minVramMb offset verifiedOnly",
  "GET /api/idle-compute/devices": "consistency limit offset",
  "POST /api/idle-compute/devices":
    "Idempotency-Key by capabilities contact forward minReward nonce signature whenIdle",
  "GET /api/idle-compute/devices/{address}": "address consistency",
  "DELETE /api/idle-compute/devices/{address}":
    "Idempotency-Key address by forward nonce signature",
  "POST /api/idle-compute/devices/{address}/heartbeat":
    "Idempotency-Key address by forward free nonce signature",
  "GET /api/idle-compute/stats": "consistency",
  "GET /api/tokenomics/stats": "consistency",
  "GET /api/tokenomics/balance": "address consistency",
  "GET /api/tokenomics/rewards": "address consistency",
  "GET /api/tokenomics/proposals": "consistency",
  "POST /api/tokenomics/proposals": "calls consistency description proposer",
  "POST /api/tokenomics/stake": "amount consistency",
  "POST /api/tokenomics/unstake": "amount consistency",
  "POST /api/tokenomics/vote": "consistency nonce proposalId reason support voter",
  "GET /api/betanet/status": "",
  "POST /api/betanet/deploy": "Idempotency-Key forward member relays",
  "GET /api/privacy/stats": "",
  "GET /api/privacy/circuits": "",
  "GET /api/benchmarks/data": "consistency",
  "POST /api/benchmarks/start": "",
  "POST /api/benchmarks/stop": "Idempotency-Key forward",
  "GET /api/dashboard/stats": "",
  "GET /api/p2p/stats": "",
} as const;

export const responseFields = {
  "GET /status":
    "anchor appliedIndex chain.ageMs chain.block chain.contract chain.id checkpoint.beginning checkpoint.index commitIndex lagEntries lastIndex leader.endpoint leader.mandate leader.slot leader.wallet mandate members node.bootKey node.endpoint node.instanceId node.slot node.version node.wallet quorum role term uptimeMs",
  "GET /counter": "ageMs consistency index term value",
  "GET /health": "health ok",
  "POST /increment": "index leader term value",
  "GET /receipts/{index}":
    "chainId checkpoint.beginning checkpoint.index checkpoint.logRoot checkpoint.stateHash contract entry format index prevHash term",
  "GET /attestation":
    "blockHash blockNumber bootKey eventLog keyProof.appPublicKey keyProof.appSignature keyProof.derivedPublicKey keyProof.kmsSignature preimage.blockHash preimage.blockNumber preimage.bootKey preimage.chainId preimage.contract preimage.domain preimage.tlsKey preimage.wallet quote reportData signature tlsKey wallet",
} as const;
