// The allow-list for mounts. Only a node knows whose volume a name refers to, so a deployer's mount names the stack
// that the volume must belong to (`volumeStack`), and the node enforces that.

import { equalValues } from "../../../proto/base/equal.ts";
import { cleanPath } from "../../../proto/base/path.ts";
import { type Mount, Mount_Type, type MountedImage, type ProjectFiles } from "../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isGranted } from "../../../proto/model/users/grants.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { hasPlainStorage } from "../../../proto/model/volume/sized.ts";
import { earlierVolumeMounts } from "../../lifecycle/services/mounts.ts";
import { type StackNames, readsLabels, withServiceName } from "../../lifecycle/users/stack-names.ts";
import { type Rules, type Scope, type ServiceScope, applyRules, each, fields } from "./rules.ts";

const TMPFS_OPTION =
  /^(?:(?:no)?(?:exec|suid|atime|diratime|relatime|strictatime)|nodev|a?sync|dirsync|(?:size|uid|gid|nr_inodes|nr_blocks)=.*)$/;

const IMAGE_RULES: Rules<MountedImage> = {
  subpath: "any",
  digest: "any",
  local: "any",
  files: fields<ProjectFiles>({
    path: "any",
    content: "any",
    sizeBytes: "any",
    replacedAtMs: "any",
    privateCopy: "any",
    stack: (stack, { review }) => {
      if (!ownsStack(review.user, stack)) review.adminOnly(`using the project files of stack ${stack}`);
    },
  }),
};

const MOUNT_RULES: Rules<Mount> = {
  // `checkMount` checks these four together.
  type: "any",
  source: "any",
  volumeStack: "any",
  volumeOptions: "any",
  target: "any",
  readOnly: "any",
  volumeShared: "any",
  volumeSingleCopy: "any",
  volumePerNode: "any",
  sharedStorage: "any",
  volumeStaysPlain: "any",
  bindPropagation: (propagation, { review }) => {
    if (!/^(?:r?private|r?slave|)$/.test(propagation)) review.adminOnly(`bind propagation ${propagation}`);
  },
  bindCreateSrc: "any",
  bindNonRecursive: "any",
  bindReadOnlyNonRecursive: "any",
  bindMapped: "any",
  tmpfsSizeBytes: "any",
  tmpfsMode: "any",
  tmpfsOptions: each((option, { review }) => {
    if (!TMPFS_OPTION.test(option)) review.adminOnly(`tmpfs option ${option}`);
  }),
  volumeNoCopy: "any",
  volumeLabels: checkStackLabel,
  volumeDriver: (driver, { review }) => {
    if (isPlugin(driver)) review.adminOnly(`volume driver ${driver}`);
  },
  volumeSubpath: "any",
  volumeCreateSubpath: "any",
  volumeSeed: fields(IMAGE_RULES),
  filesChange: "any",
  keptPaths: "any",
  image: fields(IMAGE_RULES),
};

export function checkMount(mount: Mount, scope: ServiceScope): void {
  const { review } = scope;
  const { source, type } = mount;
  applyRules(MOUNT_RULES, mount, scope);
  if (readsLabels(source)) review.adminOnly(`a label in the mount source ${source}`);
  else if (type === Mount_Type.VOLUME) checkVolume(mount, scope);
  else if (type === Mount_Type.TMPFS || type === Mount_Type.IMAGE) return;
  else if (source.split("/").includes("..")) review.adminOnly(`".." in the bind mount ${source}`);
  else review.requireGrant(`the bind mount ${source}`, { kind: "bind", value: cleanPath(source) });
}

/** For the labels of containers and volumes, which tools and nodes attribute to a stack. */
export function checkStackLabel(labels: Readonly<Record<string, string>>, { review }: Scope): void {
  if (STACK_LABEL in labels && !review.owns({ labels }))
    review.reject(`the label ${STACK_LABEL} must name one of the user's stacks`);
}

/** The user's stack that a volume's name has as its prefix, preferring the one in the mount's labels. */
export function stackOfVolume(names: StackNames, mount: Mount, service: string): string | undefined {
  const name = withServiceName({ text: mount.source, service });
  const stacks = names.candidates(name);
  return stacks.find((stack) => stack === mount.volumeLabels[STACK_LABEL]) ?? stacks[0];
}

function checkVolume(mount: Mount, { before, review, spec }: ServiceScope): void {
  const { source, volumeOptions, volumeStack } = mount;
  const grant = { kind: "volume", value: source } as const;
  const earlier = earlierVolumeMounts(mount, before);
  // Options can mount any host path or device. A deployer can only keep those that an admin set, and size their own.
  const isOwnName = source !== "" && stackOfVolume(review.names, mount, spec.name) !== undefined;
  if (Object.keys(volumeOptions).length > 0 && !(isOwnName && hasPlainStorage(mount))) {
    const what = `the driver options of volume ${source || mount.target}`;
    const isKept = earlier.some((had) => equalValues(had.volumeOptions, volumeOptions));
    if (source === "" || !isKept || Object.values(volumeOptions).some(readsLabels)) review.adminOnly(`setting ${what}`);
    else review.requireGrant(`keeping ${what}`, grant);
    return;
  }
  if (source === "" || isGranted(review.user, grant)) return;
  const name = withServiceName({ text: source, service: spec.name });
  const stack = volumeStack ?? stackOfVolume(review.names, mount, spec.name);
  // Without `volumeStack`, the node does not check the volume's owner. Such a mount may only be kept, and only if an
  // admin declared it as a plain volume of the stack.
  const isDeclared = (had: Mount): boolean => had.volumeLabels[STACK_LABEL] === stack && hasPlainStorage(had);
  const isKept =
    earlier.length > 0 &&
    earlier.every((had) => had.volumeStack === volumeStack && (volumeStack !== undefined || isDeclared(had)));
  const isOwn = stack !== undefined && ownsStack(review.user, stack);
  const isFree = isOwn && review.names.problem({ name, stack }) === undefined;
  if (volumeStack === undefined ? isFree && isKept : isFree || (isOwn && isKept)) return;
  review.missingGrant(`using volume ${source}, which is not a plain volume of the stack,`, grant);
}
