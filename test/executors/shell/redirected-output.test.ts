import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ShellWorld } from './shell-world.ts';

const world = new ShellWorld('spawn');

test('a failure without output says where the output is redirected', async () => {
  for (const [command, target] of [
    ['false >>task.log 2>&1', 'task.log'],
    ['false > /dev/null 2>&1', '/dev/null'],
    ['false >dump 2> "my errors"', '"my errors"'],
    ['true 2>/dev/null; false >log-$(date +%F) 2>&1', 'log-$(date +%F)'],
    ['exec >all.log\nexec 2>&1\nfalse', 'all.log'],
    ['#!/bin/bash\nfalse &>>task.log', 'task.log'],
    ["sh -c 'false >task.log 2>&1'", 'task.log'],
    ['false 2>&1 >dump', ''],
    ['false "2>text" # 2>comment', ''],
    ['if command -v sh >/dev/null 2>&1; then false; fi', ''],
    ['rm lock 2>/dev/null || true; false', ''],
    ['if ! false 2>task.log; then exit 1; fi', 'task.log'],
    ["cat >file <<'END'\npassword 2>text\nEND\nfalse", ''],
    ['false <<END 2>task.log\n2>text\nEND', 'task.log'],
    ['true 2>/dev/null; false', ''],
    ['set -eu; false 2>/dev/null; true', '/dev/null'],
    ['#!/bin/sh -e\nfalse 2>/dev/null\ntrue', '/dev/null'],
    ['false 2>/dev/null; code=$?; exit $code', '/dev/null'],
    ['if true; then false 2>/dev/null; fi', '/dev/null'],
    ['false 2>/dev/null\n\n# The end', '/dev/null'],
    ['[ $((2>3)) = 1 ]', ''],
    ['#!/bin/bash\n(( (1) * 2>3 ))', ''],
    ['false 2>log-$((2>3))', 'log-$((2>3))'],
    ['echo cause; false 2>log', ''],
  ] as const) {
    const { reason } = await world.run(command, { cwd: world.directory });

    assert.equal(reason, `exit status 1${target && `, output redirected to ${target}`}`, command);
  }
});
