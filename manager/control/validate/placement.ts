// Validates a task's placement settings and generic resources.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { type GenericResource, type Placement, Placement_Strategy, type Platform } from "../../../proto/gen/specs.ts";
import { parseAffinity } from "../../../proto/model/service/affinity.ts";
import { parseConstraint, parseSpread } from "../../../proto/model/service/constraint.ts";
import { isGenericKind } from "../../../proto/model/service/generic-resource.ts";
import {
  type Field,
  checkEnum,
  checkFormat,
  checkList,
  checkNumber,
  checkText,
  checkUnique,
  invalidField,
  fieldError,
} from "./fields.ts";

const LIST_MAX = 64;
const IMAGE_PLATFORMS_MAX = 200;
/** Maximum length of an image's OS or architecture name. */
const OFFERED_MAX = 64;
const PREFERENCES_MAX = 8;
const TEXT_MAX = 512;
const GENERIC_COUNT_MAX = 1_000_000;
const PLATFORM_PART = {
  pattern: /^[a-z0-9_]{1,32}$/,
  expected: "it must be an OS or architecture name, such as linux or amd64",
};

export function checkPlacement({ path, value: placement }: Field<Placement>): void {
  checkTexts({ path: `${path}.constraints`, value: placement.constraints }, parseConstraint);
  const preferences = { path: `${path}.preferences`, value: placement.preferences };
  checkList(preferences, PREFERENCES_MAX, (preference) => {
    checkText({ path: `${preference.path}.spread`, value: preference.value.spread }, TEXT_MAX);
    named(`${preference.path}.spread`, () => parseSpread(preference.value.spread));
  });
  checkUnique(
    preferences,
    ({ spread }) => spread,
    (spread) => `${path}.preferences has spread=${spread} twice`,
  );
  checkList({ path: `${path}.platforms`, value: placement.platforms }, LIST_MAX, checkPlatform);
  checkList({ path: `${path}.image_platforms`, value: placement.imagePlatforms }, IMAGE_PLATFORMS_MAX, checkOffered);
  checkEnum({ path: `${path}.strategy`, value: placement.strategy }, Placement_Strategy);
  checkTexts({ path: `${path}.affinities`, value: placement.affinities }, parseAffinity);
}

function checkPlatform(platform: Field<Platform>): void {
  const { os, architecture } = platform.value;
  if (os === "" && architecture === "")
    throw invalidField(platform, "a platform needs an OS, an architecture or both, such as linux/amd64");
  checkFormat({ path: `${platform.path}.os`, value: os }, PLATFORM_PART);
  checkFormat({ path: `${platform.path}.architecture`, value: architecture }, PLATFORM_PART);
}

/** These come from the image rather than the user, so unusual names such as "x86-64" are accepted. */
function checkOffered({ path, value: { architecture, os } }: Field<Platform>): void {
  checkText({ path: `${path}.os`, value: os }, OFFERED_MAX);
  checkText({ path: `${path}.architecture`, value: architecture }, OFFERED_MAX);
}

/** Validates reservations of operator-defined resources. */
export function checkGenericResources(field: Field<readonly GenericResource[]>): void {
  checkList(field, LIST_MAX, ({ path, value: { kind, count, names } }) => {
    if (!isGenericKind(kind))
      throw invalidField(
        { path: `${path}.kind`, value: kind },
        "a kind must be 1 to 63 letters, digits, '-', '_' and '.', and begin and end with a letter or digit",
      );
    if (names.length > 0)
      throw invalidField(
        { path: `${path}.names`, value: names },
        `a service must request a count, such as ${kind}=1; only nodes declare named generic resources`,
      );
    checkNumber({ path: `${path}.count`, value: count }, { min: 1, max: GENERIC_COUNT_MAX });
  });
  checkUnique(
    field,
    ({ kind }) => kind,
    (kind) => `${field.path} has ${kind} twice; specify a single count`,
  );
}

function checkTexts({ path, value }: Field<readonly string[]>, parse: (text: string) => unknown): void {
  checkList({ path, value }, LIST_MAX, (item) => {
    checkText(item, TEXT_MAX);
    named(item.path, () => parse(item.value));
  });
}

/** Adds the field path to a parser's error. */
function named(path: string, read: () => unknown): void {
  try {
    read();
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument")) throw fieldError(path, `${path}: ${error.message}`);
    throw error;
  }
}
