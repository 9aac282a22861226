// The allow-list for a container's settings. Images are checked by manager/lifecycle/users/images/check.ts.

import { DEFAULT_CAPABILITIES, capabilityName } from "../../../proto/base/capabilities.ts";
import {
  type ContainerSpec,
  type FileReference,
  type HealthConfig,
  type LogConfig,
  NamespaceMode,
  type Ulimit,
} from "../../../proto/gen/specs.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import { REDIS_DRIVER } from "../../../proto/model/task/log-driver.ts";
import { USERNS_HOST } from "../../../proto/model/task/userns.ts";
import { checkMount, checkStackLabel } from "./mount-rules.ts";
import { readsLabels } from "../../lifecycle/users/stack-names.ts";
import { type Rules, type ServiceScope, applyRules, each, fields } from "./rules.ts";
import { declaredMounts } from "../../../proto/model/volume/anonymous.ts";

/** The log drivers that a deployer may use. The others write to the host's journal or connect from the host. */
const LOG_DRIVERS: readonly string[] = ["", "json-file", "local", "none", REDIS_DRIVER];
const LOG_OPTIONS: readonly string[] = [
  "max-size",
  "max-file",
  "compress",
  "mode",
  "max-buffer-size",
  "labels",
  "labels-regex",
  "env",
  "env-regex",
];
/** A tag of only these fields and separators cannot pass for another container's. */
const OWN_TAG = /^(?:\{\{\s*\.(?:Name|ID|FullID|ImageName|ImageID)\s*\}\}|[ /|:.-])*$/;
/** Settings of the container's own namespaces that cannot load a module or raise a limit of the host. */
const SYSCTLS = [
  /^kernel\.(?:shm(?:all|max|mni|_rmid_forced)|msg(?:max|mnb|mni)|sem|domainname)$/,
  /^fs\.mqueue\.\w+$/,
  /^net\.core\.somaxconn$/,
  /^net\.ipv4\.(?:ip_local_port_range|ip_unprivileged_port_start|ping_group_range)$/,
  /^net\.ipv4\.tcp_(?:keepalive_(?:time|intvl|probes)|fin_timeout|tw_reuse|syncookies|max_syn_backlog)$/,
  /^net\.ipv6\.conf\.(?:all|default|lo)\.disable_ipv6$/,
];
const ULIMITS: readonly string[] = ["core", "cpu", "data", "fsize", "locks", "nproc", "rss", "rttime", "stack"];
/** The kernel's default for fs.nr_open. */
const OPEN_FILES_MAX = 1_048_576;

export const CONTAINER_RULES: Rules<ContainerSpec> = {
  image: "any",
  imageDigest: "any",
  localImage: "any",
  pinsLater: "any",
  command: "any",
  args: "any",
  // It is also a DNS name, which network-rules.ts checks.
  hostname: (hostname, { review }) => {
    if (readsLabels(hostname)) review.adminOnly("a label in the hostname");
  },
  env: "any",
  dir: "any",
  user: "any",
  groups: "any",
  tty: "any",
  readOnly: "any",
  // Only the managers name anonymous volumes, whatever a request says, so the mounts are checked as the user wrote
  // them.
  mounts: (mounts, scope) => each(checkMount)(declaredMounts(mounts), scope),
  stopSignal: "any",
  stopGraceMs: "any",
  hosts: "any",
  // They are queried from the container's own network namespace.
  dnsServers: "any",
  dnsSearch: "any",
  dnsOptions: "any",
  capabilityAdd: each(checkCapability),
  capabilityDrop: "any",
  allowMetadata: (isAllowed, { review, spec }) => {
    const value = spec.task.oneOff?.serviceName ?? spec.name;
    if (isAllowed) review.requireGrant("reaching the cloud's metadata service", { kind: "metadata", value });
  },
  ulimits: each(checkUlimit),
  sysctls: (sysctls, { review }) => {
    for (const name of Object.keys(sysctls))
      if (!SYSCTLS.some((pattern) => pattern.test(name.replaceAll("/", ".")))) review.adminOnly(`sysctl ${name}`);
  },
  labels: checkStackLabel,
  noNewPrivileges: "any",
  healthcheck: fields<HealthConfig>({
    test: "any",
    intervalMs: "any",
    timeoutMs: "any",
    retries: "any",
    startPeriodMs: "any",
    startIntervalMs: "any",
  }),
  init: "any",
  oomScoreAdj: (score, { review }) => {
    if (score < 0) review.adminOnly("a negative OOM score adjustment");
  },
  logDriver: checkLogDriver,
  logOptions: checkLogOptions,
  logConfig: fields<LogConfig>({ driver: checkLogDriver, options: checkLogOptions }),
  secrets: each(fileRule("secret")),
  configs: each(fileRule("config")),
  privileged: "admin",
  devices: "admin",
  shmBytes: "any",
  pidMode: "admin",
  ipcMode: (mode, { review }) => {
    if (mode !== NamespaceMode.PRIVATE && mode !== NamespaceMode.NONE) review.adminOnly("the host's IPC namespace");
  },
  seccomp: "admin",
  apparmor: "admin",
  usernsMode: (mode, { review }) => {
    if (mode === USERNS_HOST) review.adminOnly("the host's user namespace");
  },
};

/** Adding one of the default capabilities needs no grant, because files often drop all and add back a few of those. */
function checkCapability(text: string, { review }: ServiceScope): void {
  const value = capabilityName(text) ?? text;
  if (!DEFAULT_CAPABILITIES.includes(`CAP_${value}`))
    review.requireGrant(`adding capability ${value}`, { kind: "capability", value });
}

function checkUlimit(ulimit: Ulimit, scope: ServiceScope): void {
  const { review, spec } = scope;
  const { hard, name } = ulimit;
  applyRules<Ulimit, ServiceScope>({ name: "any", soft: "any", hard: "any" }, ulimit, scope);
  if (hard === 0 || ULIMITS.includes(name)) return;
  if (name === "nofile") {
    if (hard < 0 || hard > OPEN_FILES_MAX) review.adminOnly(`ulimit nofile above ${OPEN_FILES_MAX}`);
  } else if (name !== "memlock") review.adminOnly(`ulimit ${name}`);
  else if (spec.task.limits.memoryBytes === 0) review.adminOnly("ulimit memlock without a memory limit");
}

function checkLogDriver(driver: string, { review }: ServiceScope): void {
  if (!LOG_DRIVERS.includes(driver)) review.adminOnly(`log driver ${driver}`);
}

function checkLogOptions(options: LogConfig["options"], { review, stack }: ServiceScope): void {
  for (const [key, name] of Object.entries(options)) {
    if (key !== "tag") {
      if (!LOG_OPTIONS.includes(key)) review.adminOnly(`log option ${key}`);
      continue;
    }
    const problem = OWN_TAG.test(name) ? undefined : review.names.problem({ name, stack });
    if (problem !== undefined) review.reject(`the log tag ${problem}; {{.Name}} is also allowed`);
  }
}

/** A template can read only the secrets and configs that its service refers to. */
function fileRule(noun: FileKindName): (reference: FileReference, scope: ServiceScope) => void {
  return fields<FileReference>({
    id: (id, { planned, review }) => {
      const file = review.view[`${noun}s`].get(id) ?? planned[`${noun}s`].get(id);
      if (file === undefined) review.adminOnly(`using the removed ${noun} ${id}`);
      else if (!review.owns(file.spec))
        review.requireGrant(`using ${noun} ${file.spec.name}`, { kind: noun, value: file.spec.name });
    },
    name: "any",
    version: "any",
    target: "any",
    uid: "any",
    gid: "any",
    mode: "any",
    access: "any",
    env: "any",
  });
}
