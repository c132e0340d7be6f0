#!/bin/sh
# Queues one job before any fault, so that every run has one to lose.
. "${0%/*}/helper_common.sh"

submit
