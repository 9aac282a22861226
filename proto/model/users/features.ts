// The features that users gained after their first release. See ../features.ts.

import type { Feature } from "../feature-finder.ts";

const USER_QUOTAS: Feature = {
  level: 4,
  what: "a limit on a user's volumes, backups or builds",
  fields: ["User.spec.limits.volumeBytes?", "User.spec.limits.backups?", "User.spec.limits.builds?"],
  otherwise: "refuse",
};

const STACK_PATTERNS: Feature = {
  level: 4,
  what: "granting stacks by pattern",
  fields: [],
  word: { list: "User.spec.stacks", pattern: /\*$/ },
  otherwise: "refuse",
};

const SSO: Feature = {
  level: 4,
  what: "single sign-on",
  fields: ["SsoProvider", "SignIn", "User.spec.sso", "User.person"],
  otherwise: "refuse",
};

export const USER_FEATURES: readonly Feature[] = [USER_QUOTAS, STACK_PATTERNS, SSO];
