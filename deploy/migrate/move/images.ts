// Gives tsswarm the images that Docker's tasks run, on the nodes that have them.

import { isSwarmError, unlessCode } from "../../../proto/base/errors.ts";
import type { Image } from "../../../proto/gen/local.ts";
import { registryOfImage, tagOfImage } from "../../../proto/model/image/reference.ts";
import { imageDigestOf, imageWithDigest, withPinnedImage } from "../../../proto/model/image/service-image.ts";
import { LONG_TIMEOUT_MS } from "../../../proto/rpc/limits.ts";
import { type CredentialEnv, findCredentials } from "../../client/operations/registry/credentials.ts";
import { Fields } from "../../docker/json/fields.ts";
import { SERVICE_ID_LABEL } from "../docker-types.ts";
import { all, docker, onHost } from "../hosts.ts";
import type { MovedService } from "../record.ts";
import type { DockerHost, Swarm } from "../survey.ts";
import { type Move, say } from "./side.ts";

export interface HeldImage {
  readonly host: DockerHost;
  readonly id: string;
  /** No registry is known to have it. */
  readonly isLocal: boolean;
}

/** Each node's image for the service. A tag may have moved since a task started, so its container counts. */
export async function imagesOf(
  { client }: Move,
  swarm: Swarm,
  { dockerId, dockerSpec }: MovedService,
): Promise<HeldImage[]> {
  const named = Fields.of(dockerSpec).object("TaskTemplate").object("ContainerSpec").string("Image");
  const containerOn = ({ containers }: DockerHost) =>
    containers.find(({ Labels }) => Labels?.[SERVICE_ID_LABEL] === dockerId);
  const running = swarm.hosts.flatMap((host) => containerOn(host)?.ImageID ?? []);
  const found = await all(swarm.hosts, async (host) => {
    const ref = containerOn(host)?.ImageID ?? (new Set(running).size === 1 ? running[0] : undefined) ?? named;
    const image = await docker<{ Id: string; RepoDigests: string[] | null }>(client, host, "GET /images/{ref}/json", {
      ref,
    }).catch(unlessCode("NotFound"));
    return image === undefined ? [] : [{ host, id: image.Id, isLocal: (image.RepoDigests ?? []).length === 0 }];
  });
  return found.flat();
}

/** Pulls the image by its digest if the registry still has it, and otherwise copies it. Returns the spec that runs it. */
export async function carryImage(
  move: Move & { readonly credentialEnv: CredentialEnv | undefined },
  { spec }: MovedService,
  held: readonly HeldImage[],
): Promise<MovedService["spec"]> {
  const { client, credentialEnv, onProgress } = move;
  const { container } = spec.task;
  const registry = registryOfImage(container.image);
  const hasDigest = imageDigestOf(container) !== undefined;
  if (held.length === 0) return spec;
  if (hasDigest && registry !== undefined) {
    const login = await findCredentials(client, { registry, credentialEnv }, onProgress);
    const request = { reference: imageWithDigest(container), login, allTags: false, platform: "" };
    try {
      await all(held, async ({ host: { daemon } }) => {
        const local = await daemon?.local();
        const has = await local?.inspectImage({ ref: request.reference }, client).catch(unlessCode("NotFound"));
        if (local !== undefined && has === undefined) await Array.fromAsync(local.pullImage(request, client));
      });
      return spec;
    } catch (error) {
      if (client.signal.aborted || !isSwarmError(error)) throw error;
      say(move, `Cannot pull ${container.image}, so Docker's image is copied: ${error.message}`);
    }
  }
  const isSame = new Set(held.map(({ id }) => id)).size === 1;
  // A tag would hide the registry's image from later deploys.
  const tag = !isSame || (!hasDigest && held.some(({ isLocal }) => isLocal)) ? tagOfImage(container.image) : undefined;
  const [first] = await all(held, (each) => load(move, each, tag));
  const name = container.image.split("@")[0] ?? "";
  const named = { ...spec, task: { ...spec.task, container: { ...container, image: name } } };
  if (!isSame || first === undefined) return withPinnedImage(named, { digest: "", platforms: [] });
  const { architecture, createdAtMs, digest, os } = first;
  const local = tag === undefined ? undefined : { node: held[0]?.host.name ?? "", createdAtMs };
  return withPinnedImage(named, { digest, platforms: [{ architecture, os }], local });
}

function load({ client }: Move, { host, id }: HeldImage, tag: string | undefined): Promise<Image | undefined> {
  return onHost(client, host, async (local) => {
    const found = await local.inspectImage({ ref: id }, client).catch(unlessCode("NotFound"));
    const ref =
      found?.image?.id ??
      (await local.loadDockerImage({ id }, { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS })).id;
    if (tag !== undefined) await local.tagImage({ ref, target: tag }, client);
    return (await local.inspectImage({ ref }, client)).image;
  });
}
