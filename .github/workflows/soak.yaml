name: Soak

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    uses: ./.github/workflows/targets.yaml
    with:
      list: soak-list
      minutes: 350 # more than the longest test allows itself
