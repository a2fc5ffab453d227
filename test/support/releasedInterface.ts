/**
 * The public interface of the releases d805584, e48c7c7e, 4838b3b4, 90b2704d, 0082f1d0, d88a4d09 and 9a5cc60b.
 * Names are separated by spaces.
 *
 * Nothing may be removed here: programs that were written for one release must keep working with later ones. Add a
 * release's new names when it is made.
 */
export const scripts =
  "bench chaos check compose-hash contracts:abi contracts:build contracts:coverage contracts:keep contracts:test demo docs fault format join leave lint posttest prepare release sim simulator soak start stop test test:all test:changed test:cluster test:clusters-and-simulation test:containers test:core-simulation test:fuzz test:one-cluster test:other-clusters test:quick-unit test:rest test:simulation test:slow-unit test:slow-unit-and-contracts test:unit types unused verify verify-receipt";

export const variables =
  "ACCEPT_DATA_LOSS ALLOW_RESTORE ANCHOR_EVERY_MS APP_ANCHORS_PER_DAY APP_OS_MISMATCH ATTESTATION_ROOT BACKUP_KEEP BACKUP_RECIPIENTS BACKUP_S3_CREDENTIALS BACKUP_S3_ENDPOINT BACKUP_S3_REGION BACKUP_S3_STYLE BACKUP_S3_URL BACKUP_SCHEDULE CALL_MS_MAX CAPACITY CAPACITY_MEMORY_MB CHAIN_GRACE_MS CHAIN_POLL_MS CHAIN_WAIT_MS CHECKPOINT_EVERY CHECKPOINT_MS CLIENT_CA COLD_START COLLATERAL_GRACE_MS CONFIRMATIONS CONTRACT_ADDRESS CORS_ORIGINS DATABASE_PASSWORD DATABASE_URL DATA_DIR DOCKER_SOCKET DSTACK_SIMULATOR_ENDPOINT DURABILITY ENDPOINT FRONT_PORTS GATEWAY_DOMAIN HEALTH_FILE HEARTBEAT_MS HTTP_HOST HTTP_PORT IPFS_API_URL LOG_DIR LOG_LEVEL MAX_CHAIN_LAG_MS MEASURED_SERVICE OS_MEASUREMENTS PCCS_CERTIFICATE PCCS_URL PEER_ENDPOINT PEER_HOST PEER_PORT PRIVATE_BACKUP_RECIPIENTS PRIVATE_BACKUP_SIGNERS PROXY_PROTOCOL_FROM QUOTE_AGE_MS_MAX RATE_LIMIT REATTEST_EVERY_MS REMOVE_AFTER_MS REPUTATION_BOOK REPUTATION_RPC_URLS ROOT_PASSWORD RPC_KEYS RPC_PLAINTEXT RPC_QUORUM RPC_URLS SERVICES SERVICES_OFF SERVICES_ON SHARED_PORTS SHARED_PORTS_FILE SHARED_PORTS_NETWORK SNAKE_CASE SNAPSHOT_EVERY STORE_ANONYMOUS_QUOTA STORE_DISK_QUOTA STORE_MEMORY_QUOTA SUSPECT_AFTER_MS TCB_GRACE_MS TCB_POLICY TLS TLS_CERT TLS_KEY TOKEN_ID TRANSACTION_GWEI_MAX TRUSTED_PROXIES VOTE_FALLBACK_MS WALLET_SECRET";

export const metrics =
  "dstack_cluster_anchor_overdue_seconds dstack_cluster_anchored_calls_total dstack_cluster_anchored_index dstack_cluster_app_anchors_total dstack_cluster_applied_index dstack_cluster_attestation_refused_total dstack_cluster_attested_members dstack_cluster_backup_incomplete dstack_cluster_backup_pruning_failed dstack_cluster_blocking_damaged_disks dstack_cluster_calls_waiting dstack_cluster_catch_up_throttled_seconds_total dstack_cluster_chain_age_seconds dstack_cluster_chain_disagreements_total dstack_cluster_chain_transactions_total dstack_cluster_clock_offset_seconds dstack_cluster_command_seconds dstack_cluster_commit_index dstack_cluster_contract_requests_total dstack_cluster_daemon_failing dstack_cluster_disk_healthy dstack_cluster_effects_failing dstack_cluster_effects_failing_age_seconds dstack_cluster_event_loop_busy_ratio dstack_cluster_event_loop_delay_seconds dstack_cluster_healthy dstack_cluster_heap_used_bytes dstack_cluster_http_connections_dropped_total dstack_cluster_http_requests_total dstack_cluster_increment_seconds dstack_cluster_journal_damaged_total dstack_cluster_last_backup_age_seconds dstack_cluster_last_backup_timestamp_seconds dstack_cluster_last_index dstack_cluster_leader_unrecorded_seconds dstack_cluster_leading dstack_cluster_mandate dstack_cluster_members dstack_cluster_os_mismatched_apps dstack_cluster_part_away dstack_cluster_part_away_since_seconds dstack_cluster_peer_dropped_total dstack_cluster_peer_rejected_total dstack_cluster_petitions_total dstack_cluster_process_cpu_seconds dstack_cluster_process_heap_used_bytes dstack_cluster_process_resident_memory_bytes dstack_cluster_raised_alarms dstack_cluster_reads_allowed dstack_cluster_reads_under_way dstack_cluster_refused_members dstack_cluster_repeated_heartbeats_total dstack_cluster_rpc_requests_total dstack_cluster_service_failures_total dstack_cluster_service_remaining_seconds dstack_cluster_snapshot_fetched_bytes_total dstack_cluster_store_anonymous_bytes dstack_cluster_store_anonymous_idempotency_bytes dstack_cluster_store_anonymous_idempotency_quota_bytes dstack_cluster_store_anonymous_quota_bytes dstack_cluster_store_check_age_seconds dstack_cluster_store_checked_bytes_total dstack_cluster_store_disk_bytes dstack_cluster_store_disk_quota_bytes dstack_cluster_store_files_bytes dstack_cluster_store_full dstack_cluster_store_idempotency_bytes dstack_cluster_store_idempotency_quota_bytes dstack_cluster_store_memory_bytes dstack_cluster_store_memory_quota_bytes dstack_cluster_store_share_bytes dstack_cluster_store_share_quota_bytes dstack_cluster_stream_bytes_total dstack_cluster_streams dstack_cluster_streams_total dstack_cluster_term dstack_cluster_uptime_seconds dstack_cluster_values_awaiting_repair dstack_cluster_values_damaged_total dstack_cluster_values_repaired_total dstack_cluster_values_unavailable dstack_cluster_values_unchecked_bytes dstack_cluster_version dstack_cluster_wallet_balance_coins dstack_cluster_wallet_leader_changes dstack_cluster_writes_allowed dstack_cluster_writes_under_way etcd_debugging_mvcc_db_total_size_in_bytes etcd_debugging_mvcc_keys_total etcd_debugging_mvcc_watch_stream_total etcd_debugging_mvcc_watcher_total etcd_disk_wal_fsync_duration_seconds etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_network_active_peers etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total etcd_network_peer_received_bytes_total etcd_network_peer_round_trip_time_seconds etcd_network_peer_sent_bytes_total etcd_network_peer_sent_failures_total etcd_server_has_leader etcd_server_is_leader etcd_server_is_learner etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total etcd_server_proposals_committed_total etcd_server_proposals_failed_total etcd_server_proposals_pending etcd_server_quota_backend_bytes grpc_server_handled_total grpc_server_handling_seconds grpc_server_started_total process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes process_start_time_seconds";

export const exports = {
  "./service": "service table value z",
  "./testing": "inMemory",
  "./client": "CallError RefusedError UnansweredError UnconfirmedError createClient typedCall",
  "./client/verify": "checkKeysBy rosterOf verifyProof verifyReceipt",
  "./signed":
    "address authenticateCall nonces recoverSigner requireSignature signCall signatureFields signerAddress",
  "./events": "onChain onEvents",
} as const;

/** Exported names that exist only in declaration files. */
export const types = {
  "./service":
    "AnyService Asking At CallOptions Chain Cluster CommandContext Doing Effect EffectContext Field Fields Mined Outgoing QueryContext Quote ReadPoint Report ReportContext RestoredContext Rows Seen Sent Served Service ServiceOptions Timer TimerContext",
  "./services/benchmark": "benchmark",
  "./services/content": "content contentIn createContentService",
  "./services/counter": "counter",
  "./services/deployments": "createDeploymentsService deployments deploymentsOn",
  "./services/events": "events reports",
  "./services/flags": "flags",
  "./services/governance": "governance",
  "./services/jobs": "bookVersionReport jobs",
  "./services/mirror": "createMirrorService mirrorIn",
  "./services/privacy": "createPrivacyService obliviousRequests",
  "./services/reputation": "ReputationBook createReputationService reputationTo",
  "./services/workers": "workers",
  "./testing": "Answered Asking InMemory RestoreOptions",
  "./client":
    "Account Change ClientOptions Cluster Domain KeyCheck Problem ServiceClient SignedClient TypedCall",
  "./client/verify": "ProofVerdict ReceiptVerdict Roster",
  "./signed": "CallToSign SignatureFields Signer",
  "./events": "ChainEvent HandlerOptions",
} as const;

export const options = {
  start:
    "--base-port --block-time --data-dir --detach --faults --fresh --identity --in-background --json --no-governance --no-production --no-tls --nodes --production --recover --tls",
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
  "fault partition": "--from --one-way --stay",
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
    "--acknowledge --cluster --compose --compose-hash --contract --data-dir --json --kms --max-age --measurements --min-delay --os-image --pccs --quorum --record --root --rpc --standby --strict --tcb-grace-days --tcb-policy --timeout --url --verbose",
  connect:
    "--agent --attest --cert --cluster --compose --compose-hash --contract --data-dir --json --key --kms --max-age --max-recoveries --measurements --metrics --namespace --os-image --own --pccs --port --record --root --rpc --rpc-plaintext --secret --secrets-dir --standby --strict --tcb-grace-days --tcb-policy --timeout --url",
  admission: "--agent --cluster --compose --contract --data-dir --dir --json --url",
  login:
    "--account --cluster --compose --contract --data-dir --json --keystore --ledger --password-file --pin --rpc --trezor --unlocked --url",
  receipt: "--compose --contract --data-dir --json --on-chain --roster --rpc --save-roster",
  job: "--cluster --compose --contract --data-dir --json --key --rpc --token --url",
  "job post":
    "--after --after-state --command --cpu --env --every --hours --image --input --memory --module --network --not-before --replication --review --reward --tier --time-zone --times --verified-only",
  "job show": "--by-cid --dir",
  "job confirm": "--quality",
  "job dispute": "--reason",
  "job cancel": "",
  "job settle": "",
  "job reputation": "--owner",
  deployment: "--cluster --compose --contract --data-dir --json --rpc --token --url",
  "deployment list": "",
  "deployment show": "",
  "deployment events": "",
  "deployment logs": "--follow --replica --tail",
  "deployment forward": "--port",
  "deployment rollback": "--timeout --to",
  "deployment remove": "--timeout --volumes",
  "deployment scale": "--timeout",
  "deployment plan":
    "--adopt --at-most-once --capability --command --cpu --egress --entrypoint --env --executable --file --front --health --login --memory --name --no-adopt --no-login --port --registry-auth --replicas --restart --secret --stop-grace --uses --volume --writable",
  "deployment evidence":
    "--compose-hash --max-age --measurements --pccs --root --tcb-grace-days --tcb-policy --timeout",
  "deployment book": "--key --owner",
  governance: "--cluster --compose --contract --data-dir --json --replace --rpc --token --url",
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
  work: "--agent --battery-min --busy-max --celsius-max --cluster --compose --contact --contract --cpu --data-dir --docker --gpu-model --hours --jobs --json --key --memory --min-reward --network --rpc --share --share-failures --share-output --token --url --vram --wallet-secret --wasm --when-idle",
  store: "--cacert --cert --cluster --compose --data-dir --json --key --pin --token --url --user",
  "store save": "--accept-loss --from --prefix",
  "store restore": "--accept-loss --keep --leased --overwrite --prefix",
  deploy:
    "--account --any-device --calldata --cloud-machines --compose-hash --contract --despite-silence --device --dir --dry-run --full --fund --gateway --governed --identity --job-book --json --keep --keystore --kms --kms-root --ledger --member --members --move-to-os-image --no-any-device --no-full --no-gateway --no-machines --no-public-logs --no-wait --no-with --os-image --owner --password-file --phala --prune --public-logs --record --recover --recovery-number --rehearse --release --remove --remove-os-image --replay --root --rpc --share-machines --timelock --timelock-delay --trezor --unlocked --unset --vmm --wait --with --yes",
  "deploy IMAGE":
    "--adopt --at-most-once --capability --cluster --command --compose --contract --cpu --data-dir --egress --entrypoint --env --executable --file --front --health --json --login --memory --name --no-adopt --no-login --port --registry-auth --replicas --restart --rpc --secret --stop-grace --timeout --token --url --uses --volume --writable",
  doctor: "--compose --data-dir --dir --json --record --report --timeout --wait",
  release:
    "--base --build --check --commit --connect-image --core --image --json --oci --push --record --version",
  password: "--json",
  workload:
    "--account --calldata --compose --contract --data-dir --device --json --keystore --ledger --os-image --password-file --remove --role --rpc --trezor --unlocked --yes",
  "app-compose":
    "--json --kms-ca-key --no-gateway --no-public-logs --output --public-logs --record --release --with",
  "compose-hash": "--add --calldata --contract --dir --force --json --remove --rpc --strict",
  demo: "--image --json",
  chaos:
    "--base-port --beyond --clients --docker --dry-run --each --faults --json --keep-disks --nodes --out --pause --production --seconds --seed",
  soak: "--base-port --clients --hours --json --nodes --out --restarts --sample-every",
  bench:
    "--anchored --chains --connections --failovers --json --loads --outages --overload --production --recovery --round-trip --rounds --rows --rpc-calls --scale --seconds --sidecars --size --starts --tls --token --vs-etcd --warm-up",
  sim: "--all-hosts --contract-revision --exhaust --failures --from --json --liveness --members --minutes --recoveries --replay --rules --seconds --seed --seeds --trace",
  completion: "--json",
  "new": "--json",
  "job logs": "--follow",
  "job schedule":
    "--command --cpu --env --every --hours --image --input --memory --module --network --replication --review --tier --time-zone --verified-only",
  "job schedules": "",
  "job unschedule": "",
  run: "--adopt --at-most-once --capability --cluster --command --compose --contract --cpu --data-dir --egress --entrypoint --env --executable --file --front --health --json --login --memory --name --no-adopt --no-login --port --registry-auth --replicas --restart --rpc --secret --stop-grace --timeout --token --url --uses --volume --writable",
  "deployment members": "",
  "deployment volumes": "",
  "deployment versions": "",
  "deployment stats": "",
  "deployment exec": "",
  "deployment remove-volume": "--force --timeout",
  "deployment diff":
    "--adopt --at-most-once --capability --command --cpu --egress --entrypoint --env --executable --file --front --health --login --memory --name --no-adopt --no-login --port --registry-auth --replicas --restart --secret --stop-grace --uses --volume --writable",
  adapter:
    "--budget --cluster --compose --contract --data-dir --image --ipfs-port --json --key --module --origin --payments --port --rpc --token --url",
  canteen: "--cluster --compose --contract --data-dir --interval --json --key --rpc --token --url",
  backup:
    "--cacert --cert --check --cluster --compose --contract --data-dir --identity --json --key --last-signed --pin --root --roster --rpc --save-roster --token --url --user",
  restore:
    "--bump-revision --cacert --cert --cluster --compose --contract --data-dir --identity --json --key --lease-ttl --pin --roster --rpc --start-over --token --url --user --without-private",
  move: "--despite-unsettled --dry-run --from --from-token --identity --json --overwrite --rpc --to --to-rpc --to-token",
  "permit-cold-start":
    "--account --calldata --compose --contract --data-dir --json --keystore --ledger --password-file --rpc --trezor --unlocked --withdraw --yes",
  app: "--compose --data-dir --json --machine --namespace --os-image --port --role",
  effects:
    "--cacert --cert --cluster --compose --contract --data-dir --give-up --json --key --pin --release --rpc --token --url --user",
  guardian:
    "--account --calldata --compose --contract --data-dir --json --keystore --ledger --password-file --remove --rpc --trezor --unlocked --yes",
  "rotate-app-key":
    "--account --calldata --compose --contract --data-dir --dir --epoch --json --keystore --ledger --password-file --rpc --trezor --unlocked --yes",
  "fault provider": "--only",
  logs: "--compose --compose-hash --contract --data-dir --dir --follow --json --max-age --measurements --pccs --raw --root --rpc --tail --tcb-grace-days --tcb-policy --timeout",
  shares:
    "--cacert --cert --cluster --compose --contract --data-dir --drop --json --key --pin --rpc --set --token --url --user --yes",
  "permit-drop":
    "--account --calldata --compose --contract --data-dir --json --keystore --ledger --number --password-file --rpc --trezor --unlocked --withdraw --yes",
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
  "GET /health": "verbose",
  "GET /attestation": "nonce sharedNonce",
  "POST /login": "address message signature",
  "POST /admission": "eventLog keyProof nonce publicKey quote signature user",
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
  "GET /api/v1/events":
    "block consistency contract fromBlock limit name processed skip source state toBlock transaction",
  "GET /api/v1/events/unprocessed": "consistency limit name skip",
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
    "activeOnly consistency gpuModel limit minReputation minVramMb onlineOnly skip verifiedOnly",
  "GET /api/v1/workers/stats/overview": "consistency",
  "GET /api/v1/workers/{address}": "address consistency",
  "GET /api/v1/workers/{address}/reputation-history": "address consistency limit skip",
  "POST /api/v1/workers/{address}/verify": "Idempotency-Key address forward",
  "POST /api/v1/jobs":
    "Idempotency-Key after afterState by command deadline env forward image inputs kind minReputation module nonce notBefore priority provider replication requirements reviewSeconds signature tier",
  "GET /api/v1/jobs":
    "consistency creator limit minReputation minReward skip status unsettled worker",
  "GET /api/v1/jobs/live": "consistency",
  "GET /api/v1/workers/{address}/jobs": "address consistency limit skip status",
  "GET /api/v1/jobs/available": "consistency limit skip worker",
  "GET /api/v1/jobs/stats/overview": "consistency",
  "POST /api/v1/jobs/plan": "Idempotency-Key forward seed strategy weights",
  "GET /api/v1/jobs/{id}": "consistency id",
  "PATCH /api/v1/jobs/{id}": "Idempotency-Key by forward id nonce paused priority signature",
  "GET /api/v1/jobs/{id}/events": "consistency id limit skip",
  "GET /api/v1/jobs/{id}/output": "consistency id",
  "POST /api/v1/jobs/{id}/description":
    "Idempotency-Key after afterState by command deadline env forward id image inputs kind minReputation module nonce notBefore priority provider replication requirements reviewSeconds signature tier",
  "POST /api/v1/jobs/{id}/assign": "Idempotency-Key by forward id nonce signature worker",
  "POST /api/v1/jobs/{id}/claim": "Idempotency-Key by forward id nonce signature",
  "GET /api/v1/jobs/env-key": "",
  "POST /api/v1/jobs/{id}/env": "id",
  "POST /api/v1/jobs/{id}/heartbeat":
    "Idempotency-Key by fence forward id nonce progress signature state",
  "POST /api/v1/jobs/{id}/complete":
    "Idempotency-Key by exitCode fence forward id names nonce output result signature",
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
    "Idempotency-Key capabilities command constraints egress entrypoint env executable expose files forward front health hostNames hostname image login name policy ports project registryAuth replicas resources sealedEnv shmMb spread stdinOpen stopSignal update user uses volumes workingDir writable writableRoot",
  "GET /api/v1/deployments": "consistency",
  "POST /deploy":
    "Idempotency-Key capabilities command constraints egress entrypoint env executable expose files forward front health hostNames hostname image login name policy ports project registryAuth replicas resources sealedEnv shmMb spread stdinOpen stopSignal update user uses volumes workingDir writable writableRoot",
  "PUT /api/v1/deployments/{name}":
    "Idempotency-Key capabilities command constraints egress entrypoint env executable expose files forward front health hostNames hostname image login name policy ports project registryAuth replicas resources sealedEnv shmMb spread stdinOpen stopSignal update user uses volumes workingDir writable writableRoot",
  "PATCH /api/v1/deployments/{name}": "Idempotency-Key forward name replicas",
  "DELETE /api/v1/deployments/{name}": "Idempotency-Key forward name",
  "GET /api/v1/deployments/{name}": "consistency name",
  "POST /api/v1/deployments/{name}/rollback": "Idempotency-Key forward name",
  "POST /api/v1/deployments/{name}/plan":
    "Idempotency-Key capabilities command constraints egress entrypoint env executable expose files forward front health hostNames hostname image login name policy ports project registryAuth replicas resources sealedEnv shmMb spread stdinOpen stopSignal update user uses volumes workingDir writable writableRoot",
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
  "POST /api/v1/privacy/relays": "Idempotency-Key forward member nodeType region relays",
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
    "activeOnly consistency gpuModel limit minReputation minVram minVramMb offset onlineOnly verifiedOnly",
  "GET /api/nodes/{address}": "address consistency",
  "POST /api/nodes/query":
    "activeOnly consistency gpuModel limit minReputation minVram minVramMb offset onlineOnly verifiedOnly",
  "GET /api/jobs":
    "consistency creator limit minReputation minReward offset status unsettled worker",
  "GET /api/jobs/{id}": "consistency id",
  "POST /api/jobs/query":
    "consistency limit minReputation minReward offset provider renter status unsettled",
  "PUT /api/jobs/{id}/status":
    "Idempotency-Key by error exitCode fence forward id names nonce output paused priority progress quality reason result signature state status worker",
  "GET /api/reputation/{address}": "address consistency",
  "GET /api/reputation/{address}/jobs": "address consistency limit skip status",
  "GET /api/scheduler/stats": "consistency",
  "GET /api/scheduler/jobs":
    "consistency creator limit minReputation minReward offset status unsettled worker",
  "POST /api/scheduler/jobs":
    "Idempotency-Key after afterState by command deadline env forward image inputs kind minReputation module nonce notBefore priority provider replication requirements reviewSeconds signature tier",
  "GET /api/scheduler/jobs/{id}": "consistency id",
  "PATCH /api/scheduler/jobs/{id}":
    "Idempotency-Key by error exitCode fence forward id names nonce output paused priority progress quality reason result signature state status worker",
  "DELETE /api/scheduler/jobs/{id}": "Idempotency-Key by forward id nonce signature",
  "GET /api/scheduler/nodes":
    "activeOnly consistency gpuModel limit minReputation minVramMb offset onlineOnly verifiedOnly",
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
  "POST /api/betanet/deploy": "Idempotency-Key forward member nodeType region relays",
  "GET /api/privacy/stats": "",
  "GET /api/privacy/circuits": "",
  "GET /api/benchmarks/data": "consistency",
  "POST /api/benchmarks/start": "",
  "POST /api/benchmarks/stop": "Idempotency-Key forward",
  "GET /api/dashboard/stats": "",
  "GET /api/p2p/stats": "",
  "GET /@cluster/tokens/{id}": "id",
  "GET /transactions": "",
  "POST /@cluster/admission/secret": "name ticket",
  "POST /@cluster/backup": "lost",
  "PUT /@cluster/backup/last": "bytes revision time",
  "POST /@cluster/restore": "",
  "POST /@cluster/restore/inspect": "",
  "POST /@cluster/restore/records": "count position",
  "POST /@cluster/restore/files": "name position",
  "POST /@cluster/restore/finish": "",
  "GET /summary": "",
  "GET /api/v1/workers/live": "consistency",
  "PUT /api/v1/schedules/{name}":
    "Idempotency-Key by forward job name nonce signature timeZone when withinSeconds",
  "GET /api/v1/schedules/{name}": "consistency name",
  "DELETE /api/v1/schedules/{name}": "Idempotency-Key forward name",
  "GET /api/v1/schedules": "consistency",
  "GET /api/v1/placement": "consistency",
  "PUT /api/v1/placement": "Idempotency-Key containers forward jobs",
  "POST /api/v1/jobs/{id}/log": "Idempotency-Key by fence forward id nonce offset signature text",
  "GET /api/v1/jobs/{id}/log": "attempt consistency from id",
  "GET /api/v1/deployments/{name}/output": "name",
  "GET /api/v1/deployments/{name}/usage": "name",
  "GET /api/v1/deployments/{name}/image": "name",
  "POST /api/v1/deployments/{name}/versions/{number}/rollback":
    "Idempotency-Key forward name number",
  "POST /undeploy": "Idempotency-Key forward image name",
  "GET /api/v1/volumes": "consistency",
  "DELETE /api/v1/deployments/{name}/volumes/{id}": "Idempotency-Key force forward id name",
  "GET /api/v1/deployments/{name}/versions": "consistency name",
  "GET /api/v1/governance/stats": "consistency",
  "GET /wallet-info": "",
  "GET /api/v1/events/blocks/{block}":
    "block consistency contract fromBlock limit name processed skip source state toBlock transaction",
  "GET /api/v1/events/transactions/{transaction}":
    "block consistency contract fromBlock limit name processed skip source state toBlock transaction",
  "GET /@cluster/app-compose": "",
  "POST /@cluster/backup/last-signed": "user",
  "POST /@cluster/restore/staged": "",
  "POST /@cluster/restore/batches": "position sealed",
  "POST /@cluster/restore/switch": "",
  "POST /@cluster/reclaim": "blockSigners keepRest",
  "GET /@cluster/private": "",
  "PUT /@cluster/private/limit": "limit owner",
  "GET /@cluster/private/keys": "",
  "GET /@cluster/effects": "",
  "POST /@cluster/effects/give-up": "id",
  "POST /@cluster/admission/connections": "connections",
  "POST /@cluster/backup/check": "",
  "GET /@cluster/shares": "",
  "PUT /@cluster/shares": "limit owner",
  "POST /@cluster/shares/drop": "owner scope",
  "GET /@cluster/private/grants": "",
  "POST /@cluster/effects/release": "target",
  "POST /@cluster/logs": "from password tail",
  "GET /@cluster/logs/attestation": "",
} as const;

export const responseFields = {
  "GET /status":
    "anchor appliedIndex attestationRoot backup.failure backup.last backup.schedule chain.ageMs chain.block chain.contract chain.disagreeing chain.id checkpoint.beginning checkpoint.index commitIndex counter_value current_leader instance_id is_leader lagEntries lastIndex last_leader_heartbeat leader.endpoint leader.mandate leader.name leader.recorded leader.slot leader.wallet mandate members node.bootKey node.endpoint node.instanceId node.name node.slot node.tokenId node.version node.wallet quorum required_votes role term total_active_nodes uptimeMs wallet_address",
  "GET /counter": "ageMs consistency index instance_id is_leader term value",
  "GET /health": "health instance_id ok status timestamp",
  "POST /increment": "index leader new_value operation_id success term value",
  "GET /receipts/{index}":
    "chainId checkpoint.beginning checkpoint.index checkpoint.logRoot checkpoint.stateHash contract entry format index path prevHash signatures term",
  "GET /attestation":
    "blockHash blockNumber bootKey checkpoints collateral.tcbInfo eventLog keyProof.appPublicKey keyProof.appSignature keyProof.derivedPublicKey keyProof.kmsSignature preimage.blockHash preimage.blockNumber preimage.bootKey preimage.chainId preimage.contract preimage.domain preimage.tlsKey preimage.wallet quote reportData signature tlsKey wallet",
} as const;
