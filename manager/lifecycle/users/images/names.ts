// The tags that a deployer may write: STACK-NAME for one of their stacks, and whatever a build grant names. Neither
// lets them take over a tag that belongs to an admin or to another stack.

import { type ServiceImage, imagesOf } from "../../../../proto/model/image/mounted-images.ts";
import { repositoryOfImage } from "../../../../proto/model/image/reference.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { specsOf } from "../../../../proto/model/service/working-spec.ts";
import { isGranted, requireGrant } from "../../../../proto/model/users/grants.ts";
import { type OwnedTag, imageGrant, isOwnTag } from "../../../../proto/model/users/images.ts";
import { denied, ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { StackNames } from "../stack-names.ts";
import { nameOf } from "./deployed.ts";

/** Docker Hub's official images whose names have the form STACK-NAME. A local tag would hide them from everybody. */
const OFFICIAL_IMAGES: ReadonlySet<string> = new Set([
  "api-firewall",
  "buildpack-deps",
  "eclipse-mosquitto",
  "eclipse-temurin",
  "express-gateway",
  "hello-seattle",
  "hello-world",
  "ibm-semeru-runtimes",
  "mongo-express",
  "nats-streaming",
  "open-liberty",
  "php-zendserver",
  "rakudo-star",
  "websphere-liberty",
]);

/**
 * The user's stack that the image is named after, as Compose names a build. "shop-eu-web" belongs to shop-eu if that
 * stack exists or has a deployer, and otherwise to shop. A name with a slash is a registry's or a Docker Hub account's.
 */
export function namingStack(view: ReadTx, user: NormalizedUser, image: string): string | undefined {
  const { value: repository } = imageGrant(image);
  if (repository.includes("/") || OFFICIAL_IMAGES.has(repository)) return undefined;
  return new StackNames(view, user, "-").stackOf(repository);
}

/** Returns the stacks that the tag belongs to once the user has written it. Throws PermissionDenied. */
export function claimTag(
  view: ReadTx,
  user: NormalizedUser,
  { tag, current }: { readonly tag: string; readonly current: OwnedTag | undefined },
): readonly string[] {
  const stack = namingStack(view, user, tag);
  const grant = imageGrant(tag, "build");
  const ownNames = user.spec.stacks.map((each) => `${each.toLowerCase()}-NAME`).join(" or ");
  if (stack === undefined) requireGrant(user, `name an image ${tag}, instead of ${ownNames},`, grant);
  const stacks = stack === undefined ? user.spec.stacks : [stack];
  if (current !== undefined && isOwnTag(user, current)) return stacks;
  const others = imagesInUse(view, (owner) => !ownsStack(user, owner));
  const isIt = ({ image }: ServiceImage): boolean => nameOf(image) === tag;
  if (others.some(isIt))
    throw denied(user, `may not write the tag ${tag}: a service outside their stacks uses it; choose another name`);
  if (others.some(({ image, localImage }) => !localImage && repositoryOfImage(image) === repositoryOfImage(tag)))
    requireGrant(user, `name an image ${tag}, which other services pull from a registry,`, grant);
  if (current === undefined) return stacks;
  // An admin may have built the stack before handing it over, or a node may have pulled what the user pushed.
  const isTheirs = imagesInUse(view, (owner) => ownsStack(user, owner)).some(isIt);
  if (current.stacks.length === 0 && (isTheirs || (!current.isLocal && isGranted(user, grant)))) return stacks;
  const fix = `choose another name, or ask an admin to run \`tsswarm image rm ${tag}\` on the manager that has it`;
  throw denied(user, `may not write the tag ${tag}: it belongs to an admin or to another stack; ${fix}`);
}

function imagesInUse(view: ReadTx, byStack: (stack: string | undefined) => boolean): readonly ServiceImage[] {
  return view.services
    .all()
    .filter(({ spec }) => byStack(spec.labels[STACK_LABEL]))
    .flatMap(specsOf)
    .flatMap(({ task }) => imagesOf(task.container));
}
