// The routes that contact registries, plus import, which shares its path with pull.

import { streamUrl } from "../../../../agent/index.ts";
import { invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import type { ImageProgress, PushImageRequest } from "../../../../proto/gen/local.ts";
import { compileFilters } from "../../../../proto/model/filters.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { imageUpload } from "../../../../proto/rpc/image-upload.ts";
import { registryOf } from "../../../docker/credentials/registry-name.ts";
import { progressJson } from "../../../docker/json/image-progress.ts";
import { SEARCH_FILTERS, searchedHost } from "../../../docker/json/image-requests.ts";
import type { ProgressMessage } from "../../../docker/json/responses.ts";
import { type ApiResponse, prefetchFirst, json, progressStream } from "../server/response.ts";
import { HttpError } from "../server/errors.ts";
import type { ApiRequest } from "../server/request.ts";
import { withStatuses } from "../server/statuses.ts";
import type { Backend, Routes } from "../route.ts";
import { findImage, requestCredentials, platformOf, readAuthConfig, repositoryOf, withTag } from "./request.ts";
import { lookupOf } from "./restricted.ts";

/** 503 would suggest that this daemon is unavailable. */
const REGISTRY_FAILED = { Unavailable: 500, DeadlineExceeded: 500, FailedPrecondition: 500 };
/** For a local image that exists only on other nodes, just the digest is known. */
const UNSEEN_MANIFEST = { mediaType: "application/vnd.oci.image.manifest.v1+json", sizeBytes: 0 };
const SEARCH_LIMIT_MAX = 100;

export const REGISTRY_ROUTES: Routes = {
  // Registries deny access to images that do not exist, and clients expect 404 for "no such image".
  "POST /images/create": withStatuses({ ...REGISTRY_FAILED, PermissionDenied: 404 }, async (request, backend) => {
    const steps = request.query.string("fromImage") === "" ? importImage(request, backend) : pull(request, backend);
    return progressStream(await prefetchFirst(messages(steps)));
  }),
  "POST /images/{ref}/push": async (request, backend) => {
    const requested = transferOf(request.ref, request);
    if (platformOf(request) !== "") await findImage(requested.reference, request, backend);
    return progressStream(messages(backend.local.pushImage(requested, request)));
  },
  "GET /images/search": withStatuses(REGISTRY_FAILED, search),
  "POST /auth": withStatuses({ ...REGISTRY_FAILED, PermissionDenied: 401 }, async (request, { local }) => {
    const { identityToken } = await local.checkLogin({ login: readAuthConfig(await request.json()) }, request);
    return json({ IdentityToken: identityToken, Status: "Login Succeeded" });
  }),
  "GET /distribution/{ref}/json": withStatuses(REGISTRY_FAILED, describe),
};

async function* messages(steps: AsyncIterable<ImageProgress>): AsyncGenerator<ProgressMessage> {
  for await (const step of steps) yield* progressJson(step);
}

/** A name without a tag means all its tags. */
function transferOf(name: string, request: ApiRequest): PushImageRequest {
  const reference = withTag(name, request);
  const login = requestCredentials(parseImageReference(reference).domain, request);
  return { reference, login, allTags: reference === repositoryOf(reference) };
}

function pull(request: ApiRequest, { local }: Backend): AsyncIterable<ImageProgress> {
  return local.pullImage(
    { ...transferOf(request.query.string("fromImage"), request), platform: platformOf(request) },
    request,
  );
}

function importImage(request: ApiRequest, { clock, local }: Backend): AsyncIterable<ImageProgress> {
  const { query, signal } = request;
  const source = query.string("fromSrc");
  if (source === "") throw invalid("specify an image to pull (fromImage) or send one to import (fromSrc=-)");
  const archive = source === "-" ? request.body : streamUrl(source, { clock, signal });
  const header = {
    reference: withTag(query.string("repo"), request),
    changes: query.strings("changes"),
    message: query.string("message"),
    platform: platformOf(request),
  };
  return local.importImage(imageUpload(header, archive), request);
}

async function search(request: ApiRequest, { local }: Backend): Promise<ApiResponse> {
  const fits = compileFilters(request.query.filters(), SEARCH_FILTERS);
  const term = request.query.string("term");
  const limit = request.query.integer("limit") ?? 0;
  if (limit < 0 || limit > SEARCH_LIMIT_MAX)
    throw invalid(`limit ${limit} is outside the range of [1, ${SEARCH_LIMIT_MAX}]`);
  const login = requestCredentials(registryOf(searchedHost(term)), request);
  const { repositories } = await local.searchImages({ term, limit, login }, request);
  return json(
    repositories.filter(fits).map(({ description, isOfficial, name, stars }) => ({
      name,
      description,
      star_count: stars,
      is_official: isOfficial,
      is_automated: false,
    })),
  );
}

/**
 * Resolves a name to a descriptor. Local images have a digest too, which other nodes use to fetch them. A failed lookup
 * is an error, as in Docker.
 */
async function describe(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const { components } = backend;
  const login = requestCredentials(parseImageReference(request.ref).domain, request);
  const found = await lookupOf(request.ref, { backend, request }).describe(
    { reference: request.ref, login },
    request.signal,
  );
  const { digest, failure, local, platforms, rejection, warning } = found;
  const held = await components.images.manifest(digest).then(
    ({ bytes, mediaType }) => ({ mediaType, sizeBytes: bytes.length }),
    (error: unknown) => {
      if (!isSwarmError(error, "NotFound", "InvalidArgument")) throw error;
      return undefined;
    },
  );
  const root = found.root ?? held ?? (local && UNSEEN_MANIFEST);
  if (root === undefined || (failure !== undefined && local === undefined))
    throw new HttpError(500, (rejection ?? warning).split("\n", 1).join(""));
  const { mediaType, sizeBytes } = root;
  return json({
    Descriptor: { mediaType, digest, size: sizeBytes },
    Platforms: platforms.map(({ architecture, os }) => ({ architecture, os })),
  });
}
