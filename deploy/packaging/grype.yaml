# Settings for scan.ts. To accept a finding, add a rule with its `vulnerability` and a `reason`.
check-for-app-update: false
ignore:
  # Debian leaves many minor issues open, and no update would remove them.
  - { package: { type: deb }, fix-state: not-fixed }
  - { package: { type: deb }, fix-state: wont-fix }
