// Validates a container spec: image, process, environment, users, DNS and kernel limits.

import { isIP } from "node:net";
import { capabilityName } from "../../../proto/base/capabilities.ts";
import { signalNumber } from "../../../proto/base/signals.ts";
import type { ContainerSpec, Ulimit } from "../../../proto/gen/specs.ts";
import { SERVICE_VARIABLE } from "../../../proto/base/size-limits.ts";
import { HOST_GATEWAY, isKernelHostName } from "../../../proto/model/task/host-name.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { ULIMIT_NAMES } from "../../../proto/model/task/ulimit.ts";
import { checkArguments, checkCommand } from "./arguments.ts";
import { validateReferences } from "./secrets.ts";
import { checkHealth } from "./health.ts";
import { checkIsolation } from "./isolation.ts";
import { checkLog } from "./log.ts";
import { checkMounts } from "./mounts.ts";
import { checkSpecLabels } from "./names.ts";
import { checkTemplateField } from "./template.ts";
import {
  type Field,
  checkFormat,
  checkList,
  checkNumber,
  checkText,
  checkUnique,
  invalidField,
  fieldError,
} from "./fields.ts";

const ENV_MAX = 1_024;
const LINES_MAX = 256;
/** The shim's limit for a user and group together. */
const USER_LENGTH_MAX = 255;

const DIGEST = /^sha256:[0-9a-f]{64}$/;
/** Only namespaced sysctls are allowed, because any other would change the host. */
const SYSCTL =
  /^(?:kernel\.(?:msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced|domainname)|(?:fs\.mqueue|net)\.[a-zA-Z0-9_.-]+)$/;

export function checkContainer({ path, value: spec }: Field<ContainerSpec>): void {
  const at = <K extends keyof ContainerSpec>(key: K, name: string): Field<ContainerSpec[K]> => ({
    path: `${path}.${name}`,
    value: spec[key],
  });
  checkImage(at("image", "image"));
  checkDigest(at("imageDigest", "image_digest"), spec);
  checkText({ path: `${at("localImage", "local_image").path}.node`, value: spec.localImage?.node ?? "" }, 255);
  // A command of [""] clears the image's entrypoint.
  if (spec.command.length > 1) checkCommand(at("command", "command"));
  else checkArguments(at("command", "command"));
  checkArguments(at("args", "args"));
  if (isTemplate(spec.hostname)) checkTemplateField(at("hostname", "hostname"));
  else if (!isKernelHostName(spec.hostname))
    throw invalidField(at("hostname", "hostname"), "a hostname must be at most 64 bytes, without control characters");
  checkList(at("env", "env"), ENV_MAX, checkEnv);
  checkDirectory(at("dir", "dir"));
  checkUser(at("user", "user"));
  checkList(at("groups", "groups"), 64, (group) => {
    checkLine(group, USER_LENGTH_MAX);
    if (group.value === "") throw invalidField(group, "it must be a group name or number");
  });
  checkMounts(at("mounts", "mounts"));
  validateReferences({ path, value: spec });
  checkLog(at("logDriver", "log_driver"), spec);
  if (spec.stopSignal !== "" && signalNumber(spec.stopSignal) === undefined)
    throw invalidField(at("stopSignal", "stop_signal"), "it must be a signal, such as SIGTERM, TERM or 15");
  if (spec.healthcheck !== undefined) checkHealth({ path: `${path}.healthcheck`, value: spec.healthcheck });
  checkList(at("hosts", "hosts"), LINES_MAX, checkHostsLine);
  checkList(at("dnsServers", "dns_servers"), 16, (server) => {
    if (isIP(server.value) === 0) throw invalidField(server, "a DNS server must be an IP address");
  });
  checkList(at("dnsSearch", "dns_search"), 32, (domain) => checkLine(domain, 256));
  checkList(at("dnsOptions", "dns_options"), 32, (option) => checkLine(option, 256));
  checkList(at("capabilityAdd", "capability_add"), 64, checkCapability);
  checkList(at("capabilityDrop", "capability_drop"), 64, checkCapability);
  checkList(at("ulimits", "ulimits"), ULIMIT_NAMES.length, checkUlimit);
  checkUnique(at("ulimits", "ulimits"), nameOf, (name) => `ulimit ${name} is set twice`);
  checkIsolation({ path, value: spec });
  checkSysctls(at("sysctls", "sysctls"));
  checkSpecLabels(at("labels", "labels"));
}

function checkImage(field: Field<string>): void {
  if (field.value === "") throw fieldError(field.path, "image reference must be provided");
  checkText(field, 1_024);
  parseImageReference(field.value);
}

function checkDigest({ path, value = "" }: Field<string | undefined>, spec: ContainerSpec): void {
  checkFormat({ path, value }, { pattern: DIGEST, expected: "it must be sha256: followed by 64 hexadecimal digits" });
  if (value !== "" && imageDigestOf(spec) !== value)
    throw fieldError(
      path,
      `${path} ${value} does not match the digest in the image name ${spec.image}; remove one of them`,
    );
}

export function checkEnv(field: Field<string>): void {
  checkText(field, SERVICE_VARIABLE.max);
  if (!/^[^=]/.test(field.value)) throw invalidField(field, "it must be KEY=VALUE, such as DEBUG=1");
  checkTemplateField(field);
}

export function checkDirectory(field: Field<string>): void {
  checkText(field, 4_095);
  if (field.value !== "" && !field.value.startsWith("/"))
    throw invalidField(field, "the working directory must be an absolute path");
}

export function checkUser(field: Field<string>): void {
  checkLine(field, USER_LENGTH_MAX);
  if (field.value.split(":").length > 2) throw invalidField(field, "it must be name|uid[:group|gid]");
}

/** For text that is written to a line of a file, such as /etc/hosts, or compared with one. */
function checkLine(field: Field<string>, max: number): void {
  checkText(field, max);
  if (/[\n\r]/.test(field.value)) throw invalidField(field, "it must not contain a line break");
}

/** As in Docker, a single word is accepted and has no effect. */
function checkHostsLine(field: Field<string>): void {
  checkLine(field, 1_024);
  const [address = "", ...names] = field.value.trim().split(/\s+/);
  if (names.length > 0 && isIP(address) === 0 && !HOST_GATEWAY.test(field.value))
    throw invalidField(field, 'it must be "IP NAME [NAME...]", such as "10.0.0.7 db"');
}

function checkCapability(field: Field<string>): void {
  if (capabilityName(field.value) === null)
    throw invalidField(field, "it must be a Linux capability, such as NET_ADMIN, or ALL");
}

function nameOf(limit: Ulimit): string {
  return limit.name;
}

function checkUlimit({ path, value: limit }: Field<Ulimit>): void {
  if (!ULIMIT_NAMES.includes(limit.name))
    throw invalidField({ path: `${path}.name`, value: limit.name }, `it must be one of ${ULIMIT_NAMES.join(", ")}`);
  const range = { min: -1, max: Number.MAX_SAFE_INTEGER };
  checkNumber({ path: `${path}.soft`, value: limit.soft }, range);
  checkNumber({ path: `${path}.hard`, value: limit.hard }, range);
  if (limit.hard !== -1 && (limit.soft === -1 || limit.soft > limit.hard))
    throw fieldError(
      path,
      `ulimit ${limit.name}: the soft limit (${limit.soft}) is above the hard limit (${limit.hard})`,
    );
}

function checkSysctls(field: Field<Readonly<Record<string, string>>>): void {
  const names = Object.keys(field.value);
  if (names.length > 128) throw fieldError(field.path, `${field.path} has ${names.length} entries; the maximum is 128`);
  for (const name of names) {
    if (name.length > 256 || !SYSCTL.test(name.replaceAll("/", ".")) || name.split(/[./]/).includes(""))
      throw fieldError(
        field.path,
        `sysctl ${JSON.stringify(name.slice(0, 80))} cannot be set in a container: only net.*, fs.mqueue.* and the kernel's IPC settings are allowed`,
      );
    checkText({ path: `${field.path}[${name}]`, value: field.value[name] ?? "" }, 1_024);
  }
}
