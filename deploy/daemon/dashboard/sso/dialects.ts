// Where identity providers differ: how to request a refresh token, and which claims can be trusted.

import type { ServerMetadata } from "openid-client";
import { objectOrEmpty } from "../../../../proto/base/json.ts";
import type { SsoIdentity, SsoSpec } from "../../../../proto/gen/sso.ts";

const GOOGLE = "https://accounts.google.com";
const ENTRA = /^https:\/\/login\.microsoftonline\.(com|us)\//;
const KEYCLOAK_ENDPOINT = "/protocol/openid-connect/auth";
/** Entra documents a boolean, but is reported to also send "1". */
const TRUE_VALUES: readonly unknown[] = [true, "true", "1"];

type Claims = Readonly<Record<string, unknown>>;

export interface Person extends SsoIdentity {
  /** Why an address or the groups are missing, for someone who matches no user. */
  readonly notes: readonly string[];
}

/** For "Sign in with ...". */
export function providerName(issuer: string): string {
  const { hostname, origin } = new URL(issuer);
  if (origin === GOOGLE) return "Google";
  return ENTRA.test(issuer) ? "Microsoft" : hostname;
}

export function authorizationParams(server: ServerMetadata, scopes: readonly string[]): Record<string, string> {
  const scope = (...added: readonly string[]): string => [...new Set([...scopes, ...added])].join(" ");
  // Google has no such scope, and sends a refresh token only after its consent screen.
  if (server.issuer === GOOGLE) return { scope: scope(), access_type: "offline", prompt: "select_account consent" };
  // A request for consent fails in tenants where only admins may give it.
  if (ENTRA.test(server.issuer)) return { scope: scope("offline_access"), prompt: "select_account" };
  // Keycloak sends a refresh token by default. An offline one needs a role, and would survive signing out there.
  const isKeycloak = server.authorization_endpoint?.endsWith(KEYCLOAK_ENDPOINT) === true;
  if (isKeycloak || server.scopes_supported?.includes("offline_access") !== true) return { scope: scope() };
  return { scope: scope("offline_access"), prompt: "consent" };
}

/** Entra returns an ID token only if `openid` is requested. Others may reject a scope that they did not grant. */
export function refreshParams(server: ServerMetadata, scopes: readonly string[]): Record<string, string> {
  const { scope = "" } = authorizationParams(server, scopes);
  return ENTRA.test(server.issuer) ? { scope } : {};
}

/** Entra's endpoint is part of Microsoft Graph, and has neither groups nor proof of the address. */
export function hasUserInfo(server: ServerMetadata): boolean {
  return server.userinfo_endpoint !== undefined && !ENTRA.test(server.issuer);
}

/** `sources` are the ID token and the UserInfo response. An address and its verification must come from the same one. */
export function personOf(spec: SsoSpec, subject: string, sources: readonly Claims[]): Person {
  const { groupsClaim } = spec;
  const [email = ""] = strings(sources.find((claims) => isVerified(spec, claims, sources))?.["email"]);
  const [claimed] = sources.flatMap((claims) => strings(claims["email"]));
  const groups = sources.find((claims) => Object.hasOwn(claims, groupsClaim))?.[groupsClaim];
  const notes: string[] = [];
  if (email === "" && claimed !== undefined) notes.push(`the provider has not verified the address ${claimed}`);
  if (sources.some((claims) => Object.hasOwn(objectOrEmpty(claims["_claim_names"]), groupsClaim)))
    notes.push("the account has too many groups: have the provider send only those assigned to this application");
  const [username = claimed ?? ""] = sources.flatMap((claims) => strings(claims["preferred_username"]));
  return { subject, email, username, groups: strings(groups), notes };
}

function isVerified({ issuer, trustEmail }: SsoSpec, claims: Claims, sources: readonly Claims[]): boolean {
  const { email, hd } = claims;
  const name = ENTRA.test(issuer) ? "xms_edov" : "email_verified";
  const flag = sources.some((each) => name in each) ? claims[name] : trustEmail;
  if (typeof email !== "string" || !TRUE_VALUES.includes(flag)) return false;
  // A personal Google account keeps a company's address after its owner has left. Only Workspace accounts have `hd`.
  return issuer !== GOOGLE || typeof hd === "string" || /@(gmail|googlemail)\.com$/i.test(email);
}

function strings(value: unknown): readonly string[] {
  return [value].flat().filter((each) => typeof each === "string");
}
