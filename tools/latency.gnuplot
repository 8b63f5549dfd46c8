# Draws docs/latency.svg from latency.tsv, whose columns are the load, the median and the 99th percentile.
# tools/measure.sh writes that file, and sets the variable `build`.
set terminal svg size 760,360 font "sans-serif,13" background "white" name "Latency"
set output "latency.svg"
set title "Latency against load (commit ".build.")" noenhanced
set xlabel "offered load, measurements per second"
set ylabel "time until the receipt is verified, ms"
set logscale xy
set xtics (2, 10, 50, 170, 800, 2000, 5000) nomirror
set ytics (10, 20, 50, 100, 200, 500, 1000, 2000, 5000) nomirror
set xrange [1.6:8000]
set border 3
set grid linecolor "#dddddd" dashtype solid
set key top left Left reverse
plot "latency.tsv" using 1:3 with linespoints linewidth 2 pointtype 5 pointsize 0.6 linecolor "#d55e00" \
       title "99th percentile", \
     "" using 1:2 with linespoints linewidth 2 pointtype 7 pointsize 0.6 linecolor "#0072b2" title "median"
