// Warns about network settings that Docker accepts but that have no effect here. They are stored, so that they read
// back.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import { usedSubnets } from "../../../proto/model/network/ipam.ts";
import { effectiveOptions, ipamOptionWarnings } from "../../../proto/model/network/options.ts";

const LISTED_MAX = 5;

export function noEffectWarnings({ driver, ipam, ipamOptions, options }: NetworkSpec): WarningText[] {
  const effective = effectiveOptions(driver);
  const ignored = Object.keys(options).filter((key) => !effective.includes(key));
  const used = usedSubnets(ipam);
  return [
    ...(ignored.length === 0
      ? []
      : [
          asWarning(
            "network-setting-ignored",
            `option ${shortList(ignored, LISTED_MAX)} has no effect: the ${driver} driver uses ${effective.join(" and ").replace(/ and (?=.* and )/g, ", ")}`,
          ),
        ]),
    ...ipam
      .filter((config) => !used.includes(config))
      .map(({ subnet }) =>
        asWarning(
          "network-setting-ignored",
          `subnet ${subnet} is not used: addresses come from the first subnet of each family`,
        ),
      ),
    ...ipamOptionWarnings(ipamOptions),
  ];
}
