// The public interface of native/: containers, logs, cgroups, layers and networking. Other modules import only this
// file.

export type * from "./types.ts";
export { decompress, detectCompression, gzip, CHUNK_BYTES } from "./tar/compression.ts";
export { collectChunks } from "./tar/chunk-gc.ts";
export { runCommand } from "./container/run-command.ts";
export { xattrsAt } from "./tar/layer-syscalls.ts";
export { LayerUnpacker } from "./tar/layer-unpacker.ts";
export { removeLargeTree, removeTree } from "./tar/remove-tree.ts";
export { OVERLAY, type StorageDriver, type StorageDriverName, removeStored, writableTree } from "./storage/driver.ts";
export { type StorageChoice, chooseStorage, parseStorageDriver, recordStorage } from "./storage/choice.ts";
export { fileSystemOf, storageObstacle } from "./storage/probe.ts";
export { prepareWritable } from "./storage/writable.ts";
export { overlayDirs } from "./container/overlay-dirs.ts";
export { SizeLimits } from "./storage/size-limits.ts";
export { storageDriver } from "./storage/open.ts";
export { TAR_LIMITS, type TarEntry, type TarSink } from "./tar/tar-entry.ts";
export { TarReader } from "./tar/tar-reader.ts";
export type * from "./container/runtime-spec.ts";
export { openContainerRuntime } from "./container/runtime.ts";
export { defaultInitPath, defaultShimPath } from "./binaries.ts";
export { type FileSystemMount, type ImageDirectory, VolumeTool } from "./volume.ts";
export { type ConfinedExit, type ConfinedProcess, findProgram, startConfined } from "./confine/confine.ts";
export type { ConfinedMount, ConfinedProgram } from "./confine/policy.ts";
export { volumeEngines } from "./volume-engines.ts";
export { type TreeTotals, measureTree, pruneTree, scanTree, syncFileSystem } from "./confine/manifest.ts";
export { type KillWatchdog, startKillWatchdog } from "./container/kill-watchdog.ts";
export { startThawWatchdog } from "./cgroup/thaw-watchdog.ts";
export { AppArmor } from "./apparmor/host.ts";
export { APPARMOR_MOUNT_PROFILE, APPARMOR_PROFILE } from "./apparmor/profile.ts";
export { PasswordThread } from "./passwords/password-thread.ts";
export { readExitFile } from "./container/exit-file.ts";
export {
  type LogLineRecord,
  LogReader,
  type NumberedLine,
  type ReadLogsOptions,
  readLogs,
} from "./container/log-reader.ts";
export { readLogBackward } from "./container/log-backward.ts";
export { checkLogAttrs } from "./container/log-attrs.ts";
export { connectDatagram } from "./datagram.ts";
export { tryWatch } from "./container/log-watcher.ts";
export { resumeLog } from "./container/log-resume.ts";
export { STDIN_ANNOTATION } from "./container/plan.ts";
export { type IdMap, withHostOwner } from "./container/id-map.ts";
export { specMappings } from "./container/plan-userns.ts";
export { containerCapabilities } from "./container/capabilities.ts";
export { type Cgroup, openCgroups } from "./cgroup/cgroup.ts";
export { checkUnfenced } from "./container/shim-container.ts";
export { defaultPidsLimit } from "./cgroup/default-pids.ts";
export { missingLimits } from "./cgroup/missing-limits.ts";
export { FENCE_PREFIX, Fence, removeEmptyFence } from "./cgroup/fence.ts";
export { bootTimeMs } from "./boot-clock.ts";
export type { CgroupUsage } from "./cgroup/usage.ts";
export { CgroupMeter, readEssentialStats, readPidsOnly } from "./cgroup/meter.ts";
export { defaultSeccomp } from "./seccomp/seccomp.ts";
export { readSeccompProfile } from "./seccomp/profile.ts";
export * as blocking from "./files/blocking.ts";
export { FileWorkers } from "./files/file-workers.ts";
export type { FileChange } from "./files/layer-changes.ts";
export type { PathInfo } from "./files/root-paths.ts";
export { usernsObstacle } from "./files/userns-probe.ts";
export { type RootView, viewRunning, viewStopped } from "./files/root-view.ts";
export { findHaproxy, isHaproxyTooOld, locateHaproxy } from "./haproxy.ts";
export { deviceNumbers } from "./device-numbers.ts";
export { type FileLock, lockFile } from "./file-lock.ts";
export { NO_EGRESS_HOOK, lacksEgressHook } from "./network/egress-hook.ts";
export type { InputRules } from "./firewall/input-rules.ts";
export type { AllowedPorts } from "./firewall/rule-matches.ts";
export { loadInputRules } from "./firewall/load.ts";
export { firewallProblem, ownedFirewallMessage } from "./firewall/checks.ts";
export {
  FIREWALLD_NAME,
  FIREWALLD_TABLE,
  Firewalld,
  type FirewalldArgument,
  type FirewalldSettings,
  firewalldList,
  firewalldPorts,
} from "./firewall/firewalld.ts";
export type { KernelCheck } from "./checks/check.ts";
export { checkContainer } from "./checks/container.ts";
export { NO_MEMORY_CONTROLLER, checkKernel } from "./checks/kernel.ts";
export type { MapElement } from "./network/nftables-sets.ts";
export { detachTmpfs, disableCoreDumps, mountPrivateTmpfs } from "./memory.ts";
export { type HeldSocket, SocketHolder, closeSocketsExcept, copySocket, hasSocket } from "./socket-holder.ts";
export type { OpenedSockets } from "./network/sockets.ts";
export { socketPair } from "./socket-pair.ts";
export { socketPath } from "./socket-path.ts";
export { hasUnreadBytes, setSendQueueSize } from "./socket-queue.ts";
export { releaseMemoryWhenIdle, threadMemory } from "./idle-memory.ts";
export { loadNetworkLibrary } from "./network/thread/thread.ts";
export { sdNotify } from "./notify.ts";
export { type NetworkJob, NetworkWorker } from "./network/network.ts";
export { PacketListener } from "./network/packet-listener.ts";
export type { QueuedPacket } from "./network/packet-queue.ts";
export { watchUdp } from "./network/udp-watch.ts";
export * as ethtool from "./network/ethtool.ts";
export {
  type Listener,
  connectionsOf,
  destroySocket,
  dumpConnections,
  dumpListeners,
  listenersOf,
} from "./network/sock-diag.ts";
export * as conntrack from "./network/conntrack.ts";
export * as nftables from "./network/nftables.ts";
export * as nftablesSets from "./network/nftables-sets.ts";
export * as expressions from "./network/nftables-expressions.ts";
export * as statements from "./network/nftables-statements.ts";
export * as rtnetlink from "./network/rtnetlink.ts";
export * as rtnetlinkLinks from "./network/rtnetlink-links.ts";
export * as rtnetlinkNamespaces from "./network/rtnetlink-namespaces.ts";
export * as rtnetlinkNeighbours from "./network/rtnetlink-neighbours.ts";
export * as rtnetlinkRouting from "./network/rtnetlink-routing.ts";
export { interfaceName } from "./network/nftables-expressions.ts";
export { u16be } from "./network/netlink-bytes.ts";
export { peerPid, peerUser } from "./peer-user.ts";
export { raisePriority, stayPunctual } from "./punctual.ts";
export { signalSupervisor, startSupervisor, supervisorPid } from "./supervisor.ts";
export type * from "./wireguard/types.ts";
export { kernelWireguard } from "./wireguard/kernel.ts";
export { generateWireguardKey, isWireguardKey, wireguardPublicKey } from "./wireguard/keys.ts";
export { WireguardGo, findWireguardGo, stopWireguardGo, wireguardGoDir } from "./wireguard/wireguard-go.ts";
