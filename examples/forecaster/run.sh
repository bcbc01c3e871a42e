#!/bin/sh
# Trains a forecaster of two quantities, and checks on later rows that it beats repeating the previous value.
set -eu
here=$(dirname "$0")

python3 "$here/make_data.py"
polyshare dataset add spring.csv --name greenhouse-spring
polyshare dataset add summer.csv --name greenhouse-summer
polyshare model add --dataset local/greenhouse-spring --image uv:sklearn --source "$here/code" --name next-hour --follow

polyshare translate local/next-hour --wait
polyshare run local/next-hour --input summer.csv --keep at --output forecasts.csv
polyshare evaluate local/next-hour --dataset local/greenhouse-summer --wait
