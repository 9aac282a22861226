// Parses the image name, platform and credentials of a request.

import { SwarmError } from "../../../../proto/base/errors.ts";
import type { Image } from "../../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { noSuchImage } from "../../../../proto/model/image/no-such-image.ts";
import { registryOf } from "../../../docker/credentials/registry-name.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { checkImagePlatform } from "../../../docker/json/image.ts";
import { parseJson } from "../server/body.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Backend } from "../route.ts";

/** Strips the tag and digest from a name. */
export function repositoryOf(name: string): string {
  const [tagged = ""] = name.split("@", 1);
  const colon = tagged.indexOf(":", tagged.lastIndexOf("/") + 1);
  return colon < 0 ? tagged : tagged.slice(0, colon);
}

/** The `tag` parameter, which may be a digest, replaces the tag in the name. */
export function withTag(name: string, { query }: ApiRequest): string {
  const tag = query.string("tag");
  return tag === "" || name === "" ? name : `${repositoryOf(name)}${tag.includes(":") ? "@" : ":"}${tag}`;
}

/** Returns a platform such as "linux/arm64", or an empty string for any. Some routes receive it as JSON. */
export function platformOf({ query }: ApiRequest): string {
  return parsePlatform(query.string("platform"));
}

function parsePlatform(text: string): string {
  if (!text.startsWith("{")) return text === "linux" ? "" : text;
  const platform = Fields.of(parseJson(text, "platform"), "platform");
  return `${platform.string("os")}/${platform.string("architecture")}`;
}

/** Throws NotFound if the image is missing or is for a different platform. */
export async function findImage(ref: string, request: ApiRequest, { local }: Backend): Promise<Image> {
  const { image } = await local.inspectImage({ ref }, request);
  if (image === undefined) throw noSuchImage(ref);
  for (const platform of request.query.strings("platform").map(parsePlatform))
    if (platform !== "") checkImagePlatform(image, { platform, ref });
  return image;
}

export function readAuthConfig(fields: Fields): RegistryLogin {
  const [user = "", ...password] = Buffer.from(fields.string("auth"), "base64").toString().split(":");
  return {
    registry: registryOf(fields.string("serveraddress")),
    username: fields.string("username") || user,
    password: fields.string("password") || password.join(":"),
    identityToken: fields.string("identitytoken"),
    registryToken: fields.string("registrytoken"),
  };
}

/**
 * Returns the credentials in X-Registry-Auth. Undefined if there are none, or if they are for another registry and must
 * not leak to this one.
 */
export function requestCredentials(registry: string, request: ApiRequest): RegistryLogin | undefined {
  const fields = authHeader(request);
  const login = readAuthConfig(fields);
  const isForOther = fields.string("serveraddress") !== "" && login.registry !== registryOf(registry);
  return isForOther || login.password + login.identityToken + login.registryToken === ""
    ? undefined
    : { ...login, registry };
}

function authHeader(request: ApiRequest): Fields {
  const name = "X-Registry-Auth";
  try {
    return Fields.of(parseJson(Buffer.from(request.header(name), "base64").toString(), name), name);
  } catch (error) {
    if (!(error instanceof SwarmError)) throw error;
    // Clients send arbitrary text for anonymous access, because Docker once required the header.
    return Fields.of({});
  }
}
