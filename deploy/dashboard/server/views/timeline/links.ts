// Names an object of an event or a difference, with a link if it has a page. Pure.

import { capitalize } from "../../../../../proto/base/text.ts";
import type { Phrase } from "../../../api/timeline.ts";

export interface Named {
  readonly type: string;
  readonly id: string;
  readonly name: string;
  /** A removed object has no page. */
  readonly isGone: boolean;
}

const NOUNS = new Map([
  ["update", "update of"],
  ["autoscale", "service"],
  ["leader", "node"],
  ["maintenance", "cluster"],
  ["volume_copy", "copy of volume"],
  ["volume_move", "move of volume"],
  ["volume_job", "job for volume"],
  ["volume_restore", "restore of volume"],
  ["backup", "backup of"],
  ["backup_destination", "backup destination"],
  ["step", "deploy step"],
  ["revision", "revision of"],
  ["version", "version of"],
  ["token", "join token for role"],
  ["login", "registry credentials for"],
  ["user_ca", "user CA"],
  ["sso", "single sign-on provider"],
]);

export function objectPhrases(object: Named): readonly Phrase[] {
  const { id, isGone, name, type } = object;
  const text = (name || id).replace(/^(sha256:)?([0-9a-z]{12})[0-9a-z]{13,}$/, (all, _, start: string) =>
    all === id ? start : all,
  );
  const to = isGone ? undefined : pageOf(object);
  const noun = `${capitalize(NOUNS.get(type) ?? type)} `;
  return [noun, to === undefined ? text : { text, to }];
}

export function pageOf(object: Omit<Named, "isGone">): string | undefined {
  const [id, name] = [encodeURIComponent(object.id), encodeURIComponent(object.name)];
  switch (object.type) {
    case "service":
    case "update":
      return `/services/${name}`;
    case "autoscale":
      return `/services/${name}/scaling`;
    case "revision":
      return `/services/${name}/revisions`;
    case "task":
      return `/tasks/${id}`;
    case "node":
    case "leader":
      return `/nodes/${id}`;
    case "stack":
    case "user":
    case "network":
      return `/${object.type}s/${name}`;
    case "secret":
    case "config":
      return `/secrets?q=${name}`;
    case "certificate":
      return `/routes?q=${name}`;
    case "volume":
    case "volume_copy":
    case "volume_job":
    case "volume_restore":
      return `/volumes/${name}`;
    case "volume_move":
    case "backup":
      return `/volumes?q=${name}`;
    case "cluster":
    case "maintenance":
    case "risk":
      return "/readiness";
    default:
      return undefined;
  }
}
