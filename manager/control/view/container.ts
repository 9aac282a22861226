// What viewers see of a container's settings.

import type {
  ContainerSpec,
  FileReference,
  HealthConfig,
  LocalImage,
  LogConfig,
  Mount,
  MountedImage,
  ProjectFiles,
  SecretAccess,
  Ulimit,
} from "../../../proto/gen/specs.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { type Mask, each, hiddenList, hiddenText, hiddenValues, maskOf, omitted } from "./mask.ts";

const HEALTH_KINDS: readonly string[] = ["NONE", "CMD", "CMD-SHELL"];

export const logConfig: Mask<LogConfig> = maskOf<LogConfig>()(["driver"], { options: hiddenValues });

const localImage = maskOf<LocalImage>()(["node", "createdAtMs"], {});

const access = maskOf<SecretAccess>()(["privateMode", "sourceUid", "sourceGid", "setsUid", "setsGid", "setsMode"], {});

const files = each(
  maskOf<FileReference>()(["id", "name", "version", "target", "uid", "gid", "mode", "env"], { access }),
);

const mountedImage = maskOf<MountedImage>()(["subpath"], {
  digest: (digest, image) => (image.files === undefined ? digest : HIDDEN),
  local: localImage,
  files: maskOf<ProjectFiles>()(["path", "privateCopy", "replacedAtMs", "sizeBytes", "stack"], { content: hiddenText }),
});

const mount = maskOf<Mount>()(
  [
    ...(["type", "source", "target", "readOnly", "tmpfsSizeBytes", "tmpfsMode", "tmpfsOptions"] as const),
    "volumeCreateSubpath",
    ...(["bindPropagation", "bindCreateSrc", "bindNonRecursive", "bindReadOnlyNonRecursive", "bindMapped"] as const),
    ...(["volumeNoCopy", "volumeLabels", "volumeDriver", "volumeSubpath", "volumeStack", "volumeShared"] as const),
    "volumeSingleCopy",
    "volumePerNode",
    "sharedStorage",
    "volumeStaysPlain",
  ],
  {
    volumeOptions: hiddenValues,
    image: mountedImage,
    volumeSeed: mountedImage,
    filesChange: omitted,
    keptPaths: omitted,
  },
);

const healthcheck = maskOf<HealthConfig>()(["intervalMs", "timeoutMs", "retries", "startPeriodMs", "startIntervalMs"], {
  test: (test) => {
    const [kind = "", ...words] = test;
    return HEALTH_KINDS.includes(kind) ? [kind, ...hiddenList(words)] : hiddenList(test);
  },
});

export const containerSpec: Mask<ContainerSpec> = maskOf<ContainerSpec>()(
  [
    ...([
      "image",
      "imageDigest",
      "pinsLater",
      "allowMetadata",
      "labels",
      "hostname",
      "dir",
      "user",
      "groups",
      "tty",
      "readOnly",
      "init",
    ] as const),
    ...(["stopSignal", "stopGraceMs", "hosts", "dnsServers", "dnsSearch", "dnsOptions", "logDriver"] as const),
    ...(["capabilityAdd", "capabilityDrop", "sysctls", "noNewPrivileges", "oomScoreAdj", "privileged"] as const),
    ...(["devices", "shmBytes", "pidMode", "ipcMode", "seccomp", "apparmor", "usernsMode"] as const),
  ],
  {
    command: hiddenList,
    args: hiddenList,
    env: each((variable) => variable.replace(/=.*/s, `=${HIDDEN}`)),
    logOptions: hiddenValues,
    logConfig,
    healthcheck,
    mounts: each(mount),
    ulimits: each(maskOf<Ulimit>()(["name", "soft", "hard"], {})),
    localImage,
    secrets: files,
    configs: files,
  },
);
