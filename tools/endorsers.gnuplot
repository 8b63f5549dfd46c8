# Draws docs/endorsers.svg from endorsers.tsv, whose columns are the number of endorsers and the rate.
# tools/measure.sh writes that file, and sets the variable `build`.
set terminal svg size 560,360 font "sans-serif,13" background "white" name "Endorsers"
set output "endorsers.svg"
stats "endorsers.tsv" every ::0::0 using 1:2 name "first" nooutput
set title "Rate against endorsers (Lacre ".build.")" noenhanced
set border 3
set grid linecolor "#dddddd" dashtype solid
set xlabel "endorsers, each with a tenth of a core"
set ylabel "measurements per second"
set xrange [0:9]
set yrange [0:*]
set xtics 2 nomirror
set ytics nomirror
set key top left Left reverse
plot "endorsers.tsv" using 1:2 with linespoints linewidth 2 pointtype 7 pointsize 0.6 linecolor "#0072b2" \
       title "measured", \
     "" using 1:2:(sprintf("%.0f", $2)) with labels offset 2,-0.7 notitle, \
     x * first_max_y / first_max_x linecolor "#999999" dashtype 2 title "in proportion"
